# SPDX-License-Identifier: Apache-2.0
#
# The conda package, for rattler-build. scripts/release.sh builds it, and
# tests/python/project/test_packaging.py checks that it agrees with environment.yml and pyproject.toml.

package:
  name: tessera-array
  version: 0.6.0

source:
  path: ../..
  filter:
    exclude: [build/**, dist/**]

build:
  number: 0
  skip: not linux
  # The build environment would otherwise select make, which compiles one file at a time.
  script: CMAKE_GENERATOR=Ninja $PYTHON -m pip install --no-deps --no-build-isolation --verbose .

requirements:
  build:
    - ${{ compiler("c") }}
    - ${{ compiler("cxx") }}
    - sysroot_${{ target_platform }} 2.28.*
    - cmake >=3.25
    - ninja
    - pkg-config
  host:
    - python >=3.11
    - pip
    - scikit-build-core >=0.11
    - blosc
    - bzip2
    - hdf5 >=1.10.5 nompi*
    - jansson
    - libcurl >=7.85
    - libdeflate
    - liblapacke
    - liblzf
    - liblzma-devel
    - libmicrohttpd
    - libtiff >=4.5
    - libutf8proc
    - libzip
    - lz4-c
    - openblas
    - openssl >=3
    - sleef
    - if: x86_64
      then: xbyak
    - xxhash
    - zeromq
    - zlib
    - zstd
  run:
    - libopenblas
    - python
    - numpy >=1.24
    - cloudpickle >=2.2
    - pyyaml >=6.0

tests:
  - script:
      - python tests/python/installed.py
    files:
      source:
        - tests/python/installed.py
        - tests/fuzz/corpus/fuzz_hdf5/netcdf

about:
  summary: Chunked lazy arrays, computed by threads or by a cluster
  license: Apache-2.0
  license_file: LICENSE
