# SPDX-License-Identifier: Apache-2.0
#
# An image with the Python package and the programs of a cluster. See docs/cluster/kubernetes.md.
#
#   podman build --tag tessera --build-arg PACKAGES="xarray zarr" .

# The base must be Debian 12, whose package names are used below.
ARG BASE=docker.io/library/debian:12-slim

FROM docker.io/mambaorg/micromamba:2 AS micromamba

FROM $BASE AS runtime
RUN apt-get update -q \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends \
        ca-certificates tzdata libblosc1 libbz2-1.0 libcurl4 libczmq4 libdeflate0 libexpat1 \
        libhdf5-103-1 libjansson4 liblz4-1 liblzf1 liblzma5 libmicrohttpd12 libopenblas0-pthread \
        libsleef3 libssl3 libtiff6 libutf8proc2 libxxhash0 libzip4 libzmq5 libzstd1 zlib1g \
    && apt-get clean && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 1000 --create-home tessera

FROM runtime AS build
COPY --from=micromamba /bin/micromamba /usr/local/bin/
COPY scripts/install-deps.sh scripts/install-tools.sh /source/scripts/
RUN sh /source/scripts/install-tools.sh /opt/tools \
    && micromamba create -q -y --override-channels -c conda-forge -p /opt/tessera python=3.14 pip
ENV PATH=/opt/tools/bin:$PATH CC=gcc CXX=g++
RUN sh /source/scripts/install-deps.sh build && apt-get install -y -q --no-install-recommends ccache
COPY . /source
RUN --mount=type=cache,target=/var/cache/tessera \
    CCACHE_DIR=/var/cache/tessera CMAKE_C_COMPILER_LAUNCHER=ccache \
    /opt/tessera/bin/pip install --no-cache-dir --config-settings build-dir=/build /source
ARG PACKAGES=
RUN [ -z "$PACKAGES" ] || /opt/tessera/bin/pip install --no-cache-dir $PACKAGES

FROM runtime
COPY --from=build /opt/tessera /opt/tessera
# The compiled programs precede pip's wrappers. As process 1, a wrapper would miss a SIGTERM that
# arrives while Python starts.
ENV PATH=/opt/tessera/lib/python3.14/site-packages/tessera/bin:/opt/tessera/bin:$PATH \
    TESSERA_PYTHON=/opt/tessera/bin/python \
    LANG=C.UTF-8
USER 1000:1000
WORKDIR /tmp
EXPOSE 8786 8787
CMD ["python"]
