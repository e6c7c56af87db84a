# What it takes to build Tessera without root, from conda-forge:
#
#   conda env create -f environment.yml && conda activate tessera
#
# CMake builds CZMQ from source if it is not installed.
name: tessera
channels:
  - conda-forge
dependencies:
  - gcc >=16
  - gxx >=16
  - binutils
  - cmake >=4.4
  - ninja
  - pkg-config
  - python >=3.14
  - pip
  - blosc
  - bzip2
  - expat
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
  - xbyak  # exists only for x86-64; remove this line on other processors
  - xxhash
  - zeromq
  - zlib
  - zstd
