# SPDX-License-Identifier: Apache-2.0
"""References to chunks that zarr-python has encoded, scattered over a few files."""

import base64
import json

import numpy as np
import zarr

DOCUMENTS = (".zarray", ".zattrs", ".zgroup", "zarr.json")


def refer(folder, a, url=None, seed=0, **settings):
    """Return the references of a group with the array "a". Chunks are ranges, files or inline."""
    objects, references, rng = {}, {}, np.random.default_rng(seed)
    zarr.create_array(objects, name="a", data=a, **{"zarr_format": 2} | settings)
    folder.mkdir(parents=True, exist_ok=True)
    for number, key in enumerate(rng.permutation(sorted(objects)).tolist()):
        data, way = objects[key].to_bytes(), rng.integers(8)
        if key.endswith(DOCUMENTS):
            references[key] = data.decode()
        elif way == 0:
            references[key] = f"base64:{base64.b64encode(data).decode()}"
        elif way == 1:
            (folder / f"own={number}").write_bytes(data)
            references[key] = [f"{url or folder}/own={number}"]
        else:
            with open(folder / f"part{way % 3}", "ab") as file:
                file.write(bytes(rng.integers(5)))
                references[key] = [f"{url or folder}/part{way % 3}", file.tell(), len(data)]
                file.write(data)
    return references


def plain(shape, chunks, dtype="<i4"):
    """Return the documents of an array "a" without codecs."""
    array = {"shape": shape, "chunks": chunks, "dtype": dtype, "fill_value": -1, "order": "C"}
    array |= {"zarr_format": 2, "compressor": None, "filters": None}
    return {".zgroup": '{"zarr_format": 2}', "a/.zarray": json.dumps(array)}


def counting(path, count, url=None):
    """Return references to `arange(4 * count)` in one file, in chunks of four."""
    np.arange(4 * count, dtype="<i4").tofile(path)
    rows = {f"a/{i}": [url or str(path), 16 * i, 16] for i in range(count)}
    return plain([4 * count], [4]) | rows


def saved(path, references, **fields):
    path.write_text(json.dumps({"refs": references, "version": 1} | fields))
    return path


def is_native(x):
    return "native reader" in str(x.explain())
