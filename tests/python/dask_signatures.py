# SPDX-License-Identifier: Apache-2.0
"""Compares the signatures that Dask mode serves with those of Dask.

    python dask_signatures.py [FOLDER...]

Each folder holds a release, from `pip install --no-deps --target FOLDER dask==X distributed==X`.
Without one, the installed release is compared. A difference is a call that Dask accepts, and that
Tessera rejects or gives to another parameter. The exit status is 1 if there is one that is not
listed here as accepted.
"""

import importlib
import inspect
import json
import os
import subprocess
import sys
import warnings

Parameter = inspect.Parameter
POSITIONAL = (Parameter.POSITIONAL_ONLY, Parameter.POSITIONAL_OR_KEYWORD)
NAMED = (Parameter.POSITIONAL_OR_KEYWORD, Parameter.KEYWORD_ONLY)

# The differences that remain, by place. All other parameters there have to fit.
ACCEPTED = {
    # Only the name of a positional parameter differs, or Dask reports a borrowed signature.
    "dask.array:Array.dot": "other",
    "dask.array:Array.map_blocks": "func",
    "dask.array.random:Generator": "bit_generator",
    "dask.delayed:Delayed": "key",
    # These take `chunks` in Dask's place, but report the signatures of Generator.
    **dict.fromkeys(
        (
            f"dask.array.random:RandomState.{name}"
            for name in ("choice", "standard_exponential", "standard_gamma", "standard_normal")
        ),
        "chunks",
    ),
    # Dask fails later without them.
    "dask.array:as_gufunc": "signature",
    "dask.array:gufunc": "signature",
    # These are internals of Dask, or have no counterpart. Passing them by position raises TypeError.
    "dask.array.fft:fft_wrap": "allow_fftpack",
    "dask.array.linalg:tsqr": "_max_vchunk_size",
    "dask.array.random:RandomState": "RandomState",
    "dask.config:refresh": "config defaults paths env",
    "dask.multiprocessing:get": "func_loads func_dumps optimize_graph pool initializer chunksize",
    "dask.distributed:Client.register_plugin": "idempotent",
    "dask.distributed:get_client": "resolve_address",
    "dask.distributed:performance_report": "stacklevel mode storage_options",
    "distributed.threadpoolexecutor:secede": "adjust",
    # Only the client creates these handles.
    "dask.distributed:Actor": "cls address key worker",
    # Programs for earlier releases of Tessera pass `force` in the second place.
    "dask.distributed:Client.cancel": "asynchronous force reason msg",
}
# Clusters and their parts take options by keyword, and say which ones they do not support.
BY_KEYWORD = (
    "Client Lock Semaphore LocalCluster LocalCluster.adapt LocalCluster.get_logs LocalCluster.scale "
    "Nanny Nanny.close Scheduler Scheduler.close Worker Worker.close SLURMCluster rpc"
)


def is_accepted(place, name):
    return place.partition(":")[2] in BY_KEYWORD.split() or name in ACCEPTED.get(place, "").split()


def parameters(value):
    """Return the name, the kind and the need of each parameter, or None if they are not known."""
    try:
        found = inspect.signature(value).parameters.values()
    except TypeError, ValueError:
        return None
    return [(one.name, int(one.kind), one.default is Parameter.empty) for one in found]


def members(kind):
    for name in dir(kind):
        value = inspect.getattr_static(kind, name)
        if name[0] != "_" and not isinstance(value, property) and callable(getattr(kind, name)):
            yield name, getattr(kind, name)


def served():
    """Return the signatures of Dask mode by "module:name", and leave out what comes from Dask."""
    from tessera._compat.dask.modules import SOURCES
    from tessera.array._base.catalog import traits_of

    found = {}
    for module in SOURCES:
        for name, value in list(vars(importlib.import_module(module)).items()):
            if name[0] == "_" or not callable(value):
                continue
            found[f"{module}:{name}"] = own = parameters(value)
            for place, other in enumerate(traits_of(name).dask_names if own else ()):
                own[place] = other, int(Parameter.POSITIONAL_OR_KEYWORD), own[place][2]
            for method, function in members(value) if isinstance(value, type) else ():
                found[f"{module}:{name}.{method}"] = parameters(function)
    return found


def original(places):
    """Return Dask's signatures for those of the places that it has, each object once."""
    found, seen = {}, []
    for place in places:
        module, _, path = place.partition(":")
        try:
            value = importlib.import_module(module)
            for name in path.split("."):
                value = getattr(value, name)
        except ImportError, AttributeError:
            continue
        home = str(getattr(value, "__module__", ""))
        is_own = home.startswith(("dask", "distributed")) and callable(value)
        if is_own and not any(value is x for x in seen):
            seen.append(value)
            found[place] = parameters(value)
    return found


def differences(theirs, ours):
    """Yield each parameter of Dask's function that ours takes in another way, and how."""
    kinds = {kind for _, kind, _ in ours}
    positions = [name for name, kind, _ in ours if kind in POSITIONAL]
    named = {name: is_needed for name, kind, is_needed in ours if kind in NAMED}
    for place, (name, kind, is_needed) in enumerate(theirs):
        if name in ("self", "cls"):
            continue
        if kind in POSITIONAL and place >= len(positions) and Parameter.VAR_POSITIONAL not in kinds:
            yield name, "is not positional"
        elif (
            kind in POSITIONAL
            and kind in NAMED
            and positions[place : place + 1] not in ([], [name])
        ):
            yield name, f"is in the place of {positions[place]}"
        elif kind in NAMED and name not in named and Parameter.VAR_KEYWORD not in kinds:
            yield name, "is not a keyword"
        elif kind in NAMED and named.get(name) and not is_needed:
            yield name, "is required"


def compared(folder=None):
    """Return a line for each difference from the Dask in `folder`, or from the installed one."""
    path = os.pathsep.join(filter(None, [folder, os.environ.get("PYTHONPATH")]))

    def ask(*command, given=None):
        return subprocess.run(
            [sys.executable, *command],
            input=given,
            stdout=subprocess.PIPE,
            env=os.environ | {"PYTHONPATH": path},
            check=True,
        ).stdout

    text = ask("-m", "tessera", __file__, "--served")
    ours, theirs = json.loads(text), json.loads(ask(__file__, "--original", given=text))
    return [
        f"{place}: {name} {how}"
        for place, own in theirs.items()
        if own is not None and ours[place] is not None
        for name, how in differences(own, ours[place])
        if not is_accepted(place, name)
    ]


def main(arguments):
    warnings.simplefilter("ignore")
    if arguments == ["--served"]:
        json.dump(served(), sys.stdout)
    elif arguments == ["--original"]:
        json.dump(original(json.load(sys.stdin)), sys.stdout)
    else:
        releases = {}
        for folder in arguments or [None]:
            for line in compared(folder):
                releases.setdefault(line, []).append(os.path.basename(folder or "installed"))
        for line, names in releases.items():
            print(f"{line} ({names[0]}{f' to {names[-1]}' if names[1:] else ''})")
        sys.exit(bool(releases))


if __name__ == "__main__":
    main(sys.argv[1:])
