# SPDX-License-Identifier: Apache-2.0
"""Writes the inputs of a job of file_programs.

usage: python file_inputs.py NAME WARM_UP_FOLDER FOLDER SIZE

With a SIZE of 0, the second folder is as small as that of the warm-up.
"""

import sys
import warnings
from pathlib import Path

import file_programs
import numpy as np


def main(name: str, warm_up_folder: str, folder: str, size: str) -> None:
    warnings.simplefilter("ignore")
    for path, choose in (Path(warm_up_folder), min), (Path(folder), max if int(size) else min):
        path.mkdir(parents=True)
        file_programs.load(name).write_inputs(path, np.random.default_rng(0), choose)


if __name__ == "__main__":
    main(*sys.argv[1:])
