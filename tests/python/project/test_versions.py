# SPDX-License-Identifier: Apache-2.0
"""An optional library that is too old gives one error, and only where it meets Tessera."""

import re
import subprocess
import sys
import tomllib

import folders
import numpy as np
import pytest
import tessera
import tessera.array as da
import zarr
from tessera._util import versions


def message(library: str, version: str = "0.1") -> str:
    needed = versions.MINIMUMS[library]
    return (
        f"Tessera needs {library} {needed} or later, but {version} is installed. "
        f'To upgrade it, run: pip install "{library}>={needed}"'
    )


def run(*words: str, cwd: object = None) -> tuple[str, str]:
    """Return the output of a program, and the last line of its errors, which must be no warning."""
    command = [sys.executable, "-W", "error::UserWarning", *words]
    done = subprocess.run(
        command, cwd=cwd, capture_output=True, text=True, timeout=240, check=False
    )
    return done.stdout, done.stderr.strip().rpartition("\n")[2]


def test_table_bounds_pins_and_manual_agree():
    def listed(pattern: str, text: str) -> dict[str, str]:
        return {name.lower(): x for name, x in re.findall(pattern, text, re.MULTILINE)}

    project = tomllib.loads((folders.SOURCE / "pyproject.toml").read_text())["project"]
    extras = [x for needs in project["optional-dependencies"].values() for x in needs]
    bounds = dict(x.split(">=") for x in project["dependencies"] + extras)
    manual = (folders.SOURCE / "docs/start/install.md").read_text()
    section = manual.partition("## Supported versions")[2].partition("\n## ")[0]
    pins = listed(r"^(\w+)==(\S+)", (folders.SOURCE / "tests/python/requirements.txt").read_text())
    assert dict(x.split(">=") for x in extras) == versions.MINIMUMS
    assert listed(r"^\| `(\w+)` \| ([\d.]+) \|", section) == bounds
    assert [name for name, x in bounds.items() if not f"{pins[name]}.".startswith(f"{x}.")] == []


@pytest.mark.parametrize("version", ["2.18.7", "3.4.12", "3", "3.4.1.dev7+g12ab"])
def test_earlier_version_is_refused(version):
    assert versions.complaint("zarr", version) == message("zarr", version)


@pytest.mark.parametrize("version", ["3.5", "3.5.0", "3.10.0", "4.0.0rc1", "9999", "unknown"])
def test_later_or_unknown_version_is_accepted(version):
    assert versions.complaint("zarr", version) is None


ZARR_USES = {
    "from_array": lambda x, stored: da.from_array(stored),
    "from_zarr": lambda x, stored: da.from_zarr(stored),
    "open_store": lambda x, stored: da.open_store(stored),
    "store": lambda x, stored: da.store(x, stored),
    "to_zarr": lambda x, stored: x.to_zarr(stored),
    "mapping": lambda x, stored: x.to_zarr({}),
}


@pytest.mark.parametrize("use", ZARR_USES)
def test_old_zarr_is_refused_where_it_is_needed(tmp_path, monkeypatch, use):
    stored = zarr.create_array(tmp_path / "a", shape=(4,), dtype="f8")
    monkeypatch.setattr(zarr, "__version__", "0.1")
    with pytest.raises(RuntimeError, match=re.escape(message("zarr"))):
        ZARR_USES[use](da.ones(4), stored)


def test_old_zarr_is_not_needed_for_numbers_in_a_directory(tmp_path, monkeypatch):
    monkeypatch.setattr(zarr, "__version__", "0.1")
    da.arange(4).to_zarr(tmp_path / "a")
    np.testing.assert_array_equal(da.from_zarr(tmp_path / "a"), range(4))


@pytest.mark.direct
def test_old_dask_is_refused_where_collections_cross(monkeypatch):
    import dask.array

    theirs, ours = dask.array.ones(3), tessera.delayed(abs)(-1)
    monkeypatch.setattr(dask, "__version__", "0.1")
    for use in (lambda: tessera.compute(theirs), lambda: dask.compute(ours)):
        with pytest.raises(RuntimeError, match=re.escape(message("dask"))):
            use()


def test_old_dask_is_refused_in_dask_mode_only_for_what_tessera_lacks(tmp_path):
    for folder in ("dask", "dask-0.1.dist-info"):
        (tmp_path / folder).mkdir()
    (tmp_path / "dask/__init__.py").write_text("raise SystemExit('it was imported')")
    code = "import dask.array as da; print(da.ones(3).sum().compute()); import dask.dataframe"
    output, error = run("-m", "tessera", "-c", code, cwd=tmp_path)
    assert output == "3.0\n" and error.endswith(message("dask"))


PROGRAM = """
import numpy as np, {library}
{library}.__version__ = "0.1"
import tessera.array as da
for x in (np.ones(2), da.ones(2)):
    print({call})
"""
CALLS = {
    "xarray": "xarray.DataArray(x).sum().item()",
    "flox": "flox.groupby_reduce(x, np.zeros(2), func='sum')[0].item()",
}


@pytest.mark.thorough
@pytest.mark.parametrize("library", CALLS)
def test_old_library_refuses_only_our_arrays(library):
    output, error = run("-c", PROGRAM.format(library=library, call=CALLS[library]))
    assert output == "2.0\n" and error.endswith(message(library))


@pytest.mark.thorough
@pytest.mark.parametrize(
    "use",
    ["x.chunk(1, chunked_array_type='tessera')", "xarray.open_dataset('a', engine='tessera')"],
)
def test_entry_points_refuse_an_old_xarray_only_when_they_are_chosen(use):
    start = "import xarray; xarray.__version__ = '0.1'; x = xarray.DataArray([1, 2])"
    output, error = run("-c", f"{start}; print(x.chunk(1).sum().values); {use}")
    assert output == "3\n" and error.endswith(message("xarray"))
