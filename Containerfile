# SPDX-License-Identifier: Apache-2.0
#
# An image with the Python package and the programs of a cluster. See docs/cluster/kubernetes.md.
#
#   podman build --tag tessera --build-arg PACKAGES="xarray zarr" .

# The base must be Debian 12, whose package names are used below.
ARG BASE=docker.io/library/debian:12-slim

FROM $BASE AS runtime
RUN apt-get update -q \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends \
        ca-certificates python3 tzdata libblosc1 libbz2-1.0 libcurl4 libczmq4 libdeflate0 \
        libhdf5-103-1 libjansson4 liblz4-1 liblzf1 liblzma5 libmicrohttpd12 libopenblas0-pthread \
        libsleef3 libssl3 libtiff6 libutf8proc2 libxxhash0 libzip4 libzmq5 libzstd1 zlib1g \
    && apt-get clean && rm -rf /var/lib/apt/lists/* \
    && useradd --uid 1000 --create-home tessera

FROM runtime AS build
COPY scripts/install-deps.sh /source/scripts/
RUN sh /source/scripts/install-deps.sh python \
    && apt-get install -y -q --no-install-recommends ccache \
    && python3 -m venv /opt/tessera
COPY . /source
RUN --mount=type=cache,target=/var/cache/tessera \
    CCACHE_DIR=/var/cache/tessera PATH=/usr/lib/ccache:$PATH \
    /opt/tessera/bin/pip install --no-cache-dir --config-settings build-dir=/build /source
ARG PACKAGES=
RUN [ -z "$PACKAGES" ] || /opt/tessera/bin/pip install --no-cache-dir $PACKAGES

FROM runtime
COPY --from=build /opt/tessera /opt/tessera
# The compiled programs precede pip's wrappers. As process 1, a wrapper would miss a SIGTERM that
# arrives while Python starts.
ENV PATH=/opt/tessera/lib/python3.11/site-packages/tessera/bin:/opt/tessera/bin:$PATH \
    TESSERA_PYTHON=/opt/tessera/bin/python \
    LANG=C.UTF-8
USER 1000:1000
WORKDIR /tmp
EXPOSE 8786 8787
CMD ["python"]
