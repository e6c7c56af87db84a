# SPDX-License-Identifier: Apache-2.0
"""Plants imports in a copy of the Python package, and checks that scripts/tidy.py reports them.

It also plants and removes uses of hooks, which scripts/layers.py counts.
"""

import importlib
import pathlib
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
UPWARD = {
    "_util/nested.py": "from tessera._graph import plan",
    "_graph/plan.py": "def late():\n    from tessera._compat.dask import protocol",
    "_runtime/clock.py": "import tessera.array",
    "_serialize/tokens.py": "from tessera import compute",
    "array/_base/chunks.py": "importlib.import_module('tessera.array._ops.convert')",
    "array/_base/dtypes.py": "sys.modules['tessera.array']",
    "array/_ops/scan/scans.py": "from ..sort import sets",
    "array/_ops/sort/sets.py": "if TYPE_CHECKING:\n    pass\nelse:\n    import tessera.xarray",
    "_stray.py": "",
}
ALLOWED = {
    "_util/tagged.py": "if TYPE_CHECKING:\n    from tessera._graph import plan",
    "_graph/layout/order.py": "from tessera._util import nested",
}

with tempfile.TemporaryDirectory() as copy:
    shutil.copytree(
        ROOT,
        copy,
        dirs_exist_ok=True,
        ignore=lambda folder, _: (
            [".git", ".hypothesis", "__pycache__", "corpus"]
            + ["build"] * (pathlib.Path(folder) == ROOT)
        ),
    )
    for name, text in (UPWARD | ALLOWED | {f"_worker/more{i}.py": "" for i in range(30)}).items():
        with open(f"{copy}/python/tessera/{name}", "a") as file:
            print(text, file=file)
    words = [sys.executable, f"{copy}/scripts/tidy.py"]
    done = subprocess.run(words, capture_output=True, text=True, check=False)

lines = [line for line in done.stdout.splitlines() if "layer" in line or " files, at" in line]
reported = {line.partition(":")[0].removeprefix("python/tessera/") for line in lines}
if done.returncode != 1 or reported != {*UPWARD, "_worker"}:
    sys.exit(f"tidy.py reported:\n{done.stdout}{done.stderr}")

sys.path.insert(0, str(ROOT / "scripts"))
layers = importlib.import_module("layers")
PACKAGE = {str(x.relative_to(ROOT)): x.read_text() for x in (ROOT / layers.PACKAGE).rglob("*.py")}
USER, COUNT = layers.PACKAGE + "_graph/compute.py", layers.HOOK_LINES
MORE, HIDDEN = f"{COUNT + 1} lines use a hook instead of {COUNT}; move", "write a hook as"
HOOK_CASES = [
    (PACKAGE[USER] + "# hooks.array\n", []),
    (PACKAGE[USER] + "hooks.array.ones(hooks.array.pi)\n", [MORE]),
    (PACKAGE[USER] + "from tessera._util import hooks as late\nlate.array.ones(1)\n", [MORE]),
    (PACKAGE[USER] + "da = hooks.array\n", [HIDDEN, MORE]),
    (PACKAGE[USER] + "getattr(hooks, 'array')\n", [HIDDEN, MORE]),
    (PACKAGE[USER] + "from tessera._util.hooks import array\n", [HIDDEN, MORE]),
    (PACKAGE[USER] + "hooks.undeclared()\n", [HIDDEN, MORE]),
    (
        PACKAGE[USER].replace("hooks.foreign_persisted", "print"),
        ["the hook foreign_persisted is not used", f"{COUNT - 1} lines use a hook instead of"],
    ),
]
for text, wanted in HOOK_CASES:
    found = [what for _, _, what in layers.hook_breaches(PACKAGE | {USER: text})]
    if len(found) != len(wanted) or not all(map(str.startswith, found, wanted)):
        sys.exit(f"expected {wanted}, but layers.py reported {found}")
