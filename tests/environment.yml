# What the tests need from conda-forge, in addition to ../environment.yml:
#
#   conda env update -f tests/environment.yml
#
# Without Criterion, the C tests use the runner in tests/plain.
name: tessera
channels:
  - conda-forge
dependencies:
  - ccache
  - cdo
  - dlpack
  - gfortran
  - git
  - graphviz
  - hdf5-external-filter-plugins-lz4
  - libnetcdf
  - make
  - openmpi
  - python 3.14.*
  - redis-server
