# SPDX-License-Identifier: Apache-2.0
"""bench/npbench.py on a small checkout that is made here."""

import json
import subprocess
import sys

import folders
import pytest
import tessera

RUNNER = folders.SOURCE / "bench/npbench.py"
BODIES = {
    "updates": "x += 1; x[1:] = x[:-1] * 2; return x.sum()",
    "differs": "x += hasattr(x, 'chunks')",
    "raises": "return x.ctypes and 1",
}


def write_program(checkout, name, body):
    info = {"relative_path": name, "module_name": name, "func_name": "run"}
    info |= {"parameters": {"S": {"n": 5000}}, "input_args": ["a"], "output_args": ["a"]}
    info |= {"init": {"func_name": "make", "input_args": ["n"], "output_args": ["a"]}}
    stem = f"npbench/benchmarks/{name}/{name}"
    for path, text in {
        f"bench_info/{name}.json": json.dumps({"benchmark": info}),
        f"{stem}.py": "from numpy.random import random as make",
        f"{stem}_numpy.py": f"import numpy as np\ndef run(x): {body}",
    }.items():
        (checkout / path).parent.mkdir(parents=True, exist_ok=True)
        (checkout / path).write_text(text)


@pytest.mark.thorough
def test_changed_arguments_are_checked_and_peers_are_reused(tmp_path):
    for name, body in BODIES.items():
        write_program(tmp_path, name, body)
    command = [sys.executable, RUNNER, tmp_path, "--sides=tessera,numpy", "--saved", tmp_path]

    ended = subprocess.run([*command, *BODIES], capture_output=True, text=True, check=False)
    assert ended.returncode == 1 and "means: differs, raises" in ended.stderr
    assert "wrong result" in ended.stdout and f"tessera {tessera.__version__}" in ended.stdout

    saved = tmp_path / "updates-S.json"
    before = json.loads(saved.read_bytes())["numpy"]
    subprocess.run([*command, "updates"], capture_output=True, check=True)
    assert json.loads(saved.read_bytes())["numpy"] == before
