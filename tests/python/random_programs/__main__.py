# SPDX-License-Identifier: Apache-2.0
"""The command line. Run it in plain Python, as `run.sh --programs BUILD COMMAND` does."""

import argparse
import gc
import sys

from random_programs import campaign, chunkings, coverage, draws, engines, files, gate
from random_programs.generating import Selection, generate
from random_programs.judging import judge


def _count(text):
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be at least 1")
    return int(text)


def _parser():
    parser = argparse.ArgumentParser(prog="random_programs")
    commands = parser.add_subparsers(dest="command", required=True)

    def seeded(name, text):
        command = commands.add_parser(name, help=text)
        command.add_argument("first", type=int, help="the first seed")
        command.add_argument("count", type=_count, nargs="?", default=1)
        return command

    values = seeded("values", "compare programs with NumPy and Dask")
    values.add_argument("--stop", action="store_true", help="stop at the first fault")
    show = seeded("show", "print programs as they are generated, with their verdicts")
    for command in values, show, seeded("draws", "check random arrays"):
        for name in "engines", "families":
            every = getattr(Selection(), name)
            command.add_argument(f"--{name}", nargs="+", choices=every, default=every)
        command.add_argument("--only", default="", help="a pattern that selects templates")
    chunks = seeded("chunks", "compare the chunks of large arrays with Dask's")
    chunks.add_argument("--small", action="store_true", help="compute small arrays instead")
    everything = seeded("gate", "run all checks in several processes")
    everything.add_argument("--jobs", type=_count, default=1, help="the number of processes")
    commands.add_parser("judge", help="judge a given program").add_argument("lines", nargs="+")
    commands.add_parser("short", help="run the checks of continuous integration")
    commands.add_parser("coverage", help="list the functions that have no vocabulary")
    commands.add_parser("serve", help="be a child").add_argument("descriptor", type=int)
    return parser


def _show(lines):
    verdict = judge(lines)
    campaign.describe(f"{verdict.kind} {verdict.facet}", lines, verdict)
    return not verdict.is_fault


def _passes(given):
    if given.command == "judge":
        return _show(given.lines)
    if given.command == "short":
        return gate.run_short()
    if given.command == "coverage":
        return not coverage.run()
    seeds = range(given.first, given.first + given.count)
    if given.command == "gate":
        return gate.run(seeds, given.jobs)
    if given.command == "chunks":
        return chunkings.run(seeds, given.small)
    if given.command == "draws":
        return not draws.run(seeds, given.engines)
    selection = Selection(given.engines, given.families, given.only)
    if given.command == "show":
        verdicts = [_show(generate(seed, selection)[0]) for seed in seeds]
        return all(verdicts)
    return not campaign.run(seeds, selection, given.stop)


def main():
    given = _parser().parse_args()
    gc.freeze()  # so that collections need not visit the imported libraries
    if given.command == "serve":
        engines.serve(given.descriptor)
        return 0
    with files.shared_folder():
        try:
            return 0 if _passes(given) else 1
        finally:
            engines.stop()


if __name__ == "__main__":
    sys.exit(main())
