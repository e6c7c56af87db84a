# What the tests need from conda-forge, in addition to ../environment.yml. Without Criterion, the C
# tests use the runner in tests/plain.
name: tessera
channels:
  - conda-forge
dependencies:
  - ccache
  - cdo
  - cloudpickle
  - dlpack
  - fortran-compiler
  - git
  - graphviz
  - hdf5-external-filter-plugins-lz4
  - libnetcdf
  - numpy
  - openmpi
  - python 3.14.*
  - redis-server
