#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Each row is published once, and a newer measurement replaces an older one.

# shellcheck source=tests/cluster/common.sh
. "${TESSERA_SOURCE:?}/tests/cluster/common.sh"

cd "$room"

python3 - "$TESSERA_SOURCE" "$bin/tessera-bench" <<'END' || fail "the published results are wrong"
import collections, json, pathlib, re, subprocess, sys

top, program = pathlib.Path(sys.argv[1]), sys.argv[2]


def assert_once(rows):
    repeated = [row for row, count in collections.Counter(rows).items() if count > 1]
    assert rows and not repeated, repeated


documents = [json.loads(path.read_bytes()) for path in top.glob("bench/results/*.json")]
assert_once([(row["name"], row["size"]) for one in documents for row in one["benches"]])
page = (top / "docs/PERFORMANCE.md").read_text("utf-8")
table = page.split("<!-- bench: begin -->")[1].split("<!-- bench: end -->")[0]
assert_once(re.findall(r"^\| `(\S+)` \|", table, re.MULTILINE))
assert "| the same" not in table

for year in (2002, 2003, 2001):
    row = {"name": "add", "size": 1, "median": year}
    run = documents[0] | {"started": f"{year}-01-01T00:00:00Z", "benches": [row]}
    pathlib.Path("run.json").write_text(json.dumps(run))
    script = top / "scripts/bench-results.py"
    subprocess.run([sys.executable, script, program, "all.json", "run.json"], check=True)
merged = json.loads(pathlib.Path("all.json").read_bytes())
assert [row["median"] for row in merged["benches"]] == [2003]
END
