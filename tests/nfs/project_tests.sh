#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Some of the project's tests of files and of writes on clusters, with their folders on NFS. host1
# runs them on NFS 4 and host2 on NFS 3, at the same time. The hosts have no C sources.

if [ $# -eq 1 ]; then
    cd ../python || exit
    exec python -m pytest -q -p no:cacheprovider -m "not thorough" -k "not from_c" --basetemp "$1/tests" \
        array/io/formats/test_save.py array/io/formats/test_ordinary_files.py \
        array/io/zarr/test_store_safety.py compat/writers/test_worker_writes.py
fi

on host2 sh project_tests.sh /nfs3 >/tmp/nfs3.log &
sh project_tests.sh /nfs4
status=$?
wait "$!" || status=1
cat /tmp/nfs3.log
exit "$status"
