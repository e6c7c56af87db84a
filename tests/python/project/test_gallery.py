# SPDX-License-Identifier: Apache-2.0
"""The programs of the gallery write what NumPy computes from their input, and the page quotes them.

Each size is small, but gives the input several chunks, most often of unequal sizes.
"""

import os
import pathlib
import re
import subprocess
import sys
import textwrap

import folders
import matplotlib.image
import netCDF4
import numpy as np
import pytest
import tifffile
import zarr
from daemons import PATIENCE
from numpy.lib.stride_tricks import sliding_window_view
from numpy.testing import assert_allclose, assert_array_equal

BUILT = pathlib.Path(os.environ["TESSERA_BIN"]).parent / "examples"
GALLERY = folders.SOURCE / "examples/gallery"
PAGE = folders.SOURCE / "docs/start/gallery.md"
SOURCES = sorted(path.name for path in GALLERY.iterdir() if path.suffix in (".c", ".py"))
# These print numbers and draw nothing. engine/interface/test_c_examples.py runs them.
PRINTING = ("logistic.c", "monte_carlo.c")


def assert_not_blank(picture):
    """Empty axes with labels would be grey, so this counts only pixels that have a hue."""
    pixels = matplotlib.image.imread(picture)[..., :3]
    coloured = pixels[np.ptp(pixels, axis=2) > 0]
    assert coloured.size > pixels.size / 10
    assert len(np.unique(coloured[::7], axis=0)) > 20


@pytest.fixture
def run(tmp_path):
    """A function that runs an example, checks its picture, and returns its output directory."""

    def run(name, size):
        source, out = GALLERY / name, tmp_path / "out"
        is_c = source.suffix == ".c"
        program = [BUILT / source.stem] if is_c else [sys.executable, "-m", "tessera", source]
        done = subprocess.run(
            [*program, out, str(size)],
            env=os.environ | {"TESSERA_SCHEDULER": ""},
            capture_output=True,
            text=True,
            timeout=PATIENCE,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        assert_not_blank(out / f"{source.stem}.{'ppm' if is_c else 'png'}")
        return out

    return run


def read_netcdf(path, name):
    with netCDF4.Dataset(path) as file:
        return file[name][:].astype("f8").filled(np.nan)


def read_zarr(path):
    return zarr.open_array(path, mode="r")[...]


@pytest.mark.thorough(both_modes=True)
def test_anomalies_are_the_differences_from_the_monthly_means(run):
    out = run("anomalies.py", 135)
    files = sorted(out.glob("sst_*.nc"))
    sst = np.stack([read_netcdf(path, "sst") for path in files])
    lat, lon = read_netcdf(files[0], "lat"), read_netcdf(files[0], "lon")
    anomaly = (sst - sst.mean(axis=0)).reshape(144, 135, 405)
    box = anomaly[:, abs(lat) <= 5][:, :, (lon >= 190) & (lon <= 240)]
    assert anomaly.max() > 1
    assert_allclose(read_netcdf(out / "anomalies.nc", "anomaly"), anomaly, rtol=0, atol=2e-5)
    assert_allclose(read_netcdf(out / "anomalies.nc", "index"), box.mean((1, 2)), rtol=0, atol=2e-5)


def test_trend_is_the_slope_of_the_least_squares_line(run):
    out = run("trend.py", 210)
    ndvi = read_zarr(out / "ndvi.zarr/ndvi").astype("f8")
    years = read_zarr(out / "ndvi.zarr/year")
    is_known = np.isfinite(ndvi)
    design = np.c_[(years - years[0]) / 10, np.ones(years.size)]
    normal = np.tensordot(is_known, design[:, :, None] * design[:, None], (0, 0))
    right = np.tensordot(np.nan_to_num(ndvi), design, (0, 0))
    slope = np.linalg.solve(normal, right[..., None])[..., 0, 0]
    assert 0.7 < is_known.mean() < 0.9
    assert_allclose(read_netcdf(out / "trend.nc", "trend"), slope, rtol=0, atol=1e-6)


def filter_square(image, reduce):
    image = np.pad(image, 15, mode="symmetric")
    for axis in 0, 1:
        image = reduce(sliding_window_view(image, 31, axis), axis=-1)
    return image


def test_pyramid_holds_the_filtered_mosaic_at_three_resolutions(run):
    out = run("pyramid.py", 2)
    tiles = [[tifffile.imread(out / f"tiles/{i}_{j}.tif") for j in range(2)] for i in range(2)]
    mosaic = np.block(tiles)
    image = mosaic - filter_square(filter_square(mosaic, np.min), np.max)
    for level in range(3):
        assert_array_equal(read_zarr(out / f"pyramid.zarr/{level}"), image, strict=True)
        half = len(image) // 2
        image = image.reshape(half, 2, half, 2).mean((1, 3)).round().astype("u2")


def test_moments_are_those_of_the_masked_cube(run):
    out = run("moments.py", 150)
    cube = read_zarr(out / "cube.zarr").astype("f8")
    threshold = 4.5 * cube[:4].std()
    signal = np.ma.masked_less_equal(cube, threshold)
    velocity = np.linspace(-237.5, 237.5, 96)[:, None, None]
    total = signal.sum(axis=0)
    mean = (signal * velocity).sum(axis=0) / total
    expected = np.stack([5 * total.filled(0), mean.filled(np.nan)])
    is_certain = (abs(cube - threshold) > 1e-5).all(axis=0)  # the program's threshold is float32
    assert is_certain.mean() > 0.99
    assert 0.2 < total.mask.mean() < 0.8
    moments = read_zarr(out / "moments.zarr")
    assert_allclose(moments[:, is_certain], expected[:, is_certain], rtol=1e-5, atol=1e-4)


def test_composite_is_the_median_of_the_clear_pixels(run):
    out = run("composite.c", 300)
    scenes = read_zarr(out / "scenes.zarr")
    is_cloud = np.broadcast_to(scenes[..., 2:] > 150, scenes.shape)
    median = np.ma.median(np.ma.array(scenes, "f4", mask=is_cloud), axis=0).filled(np.nan)
    assert 0.1 < is_cloud.mean() < 0.5
    assert_array_equal(read_zarr(out / "composite.zarr"), median)


def test_diffraction_is_the_power_spectrum_of_the_mirror(run):
    out = run("diffraction.c", 601)
    mirror = np.load(out / "mirror.npy").astype("f8")
    amplitude = np.fft.fftshift(abs(np.fft.fft2(mirror))) / mirror.sum()
    assert_allclose(np.sqrt(read_zarr(out / "pattern.zarr")), amplitude, rtol=0, atol=1e-6)


@pytest.mark.parametrize("name", SOURCES)
def test_the_page_quotes_the_source_and_shows_its_picture(name):
    source = GALLERY / name
    sections = PAGE.read_text("utf-8").split("\n## ")
    (section,) = [text for text in sections if f"(../../examples/gallery/{name})" in text]
    quoted, command = re.findall(r"^```\w+\n(.*?)^```$", section, re.M | re.S)
    picture = PAGE.parent / f"gallery/{source.stem}.png"
    assert textwrap.indent(quoted, "    ") in source.read_text("utf-8")
    assert f" examples/gallery/{name} " in command
    if name in PRINTING:
        return
    assert f"](gallery/{picture.name})" in section
    assert picture.stat().st_size <= 60_000
    assert_not_blank(picture)
