#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Some of the project's tests of files and of writes on clusters, with their folders on NFS. All
# their processes run on host1, which has no C sources.

status=0
cd ../python || exit
for mount in ${MOUNTS:-/nfs4 /nfs3}; do
    python -m pytest -q -p no:cacheprovider -m "not thorough" -k "not from_c" --basetemp "$mount/tests" \
        array/io/formats/test_save.py array/io/formats/test_ordinary_files.py \
        array/io/zarr/test_store_safety.py compat/writers/test_worker_writes.py || status=1
done
exit $status
