# A node of the cluster with this service. `dstack-cluster release` builds it from a commit, and names NODE_IMAGE by its
# digest. Every build of one commit must give the same image, so download nothing here that is not in package-lock.json.
ARG NODE_IMAGE=node:26.15.1-trixie-slim

FROM ${NODE_IMAGE} AS files
WORKDIR /image/app
COPY . .
# `core` leaves out the optional services, and `node` keeps them.
ARG VARIANT=node
RUN npm ci --omit=dev --ignore-scripts --no-audit --no-fund --no-update-notifier && \
    node node_modules/dstack-cluster/dist/scripts/operations/release/serviceImage.js "$VARIANT" && \
    install -d -o node -g node /image/data && \
    find /image -exec touch --no-dereference --date=@0 {} +

FROM ${NODE_IMAGE} AS service
COPY --link --from=files /image /
USER node
ENV DATA_DIR=/data SERVICES=/app/service.ts NODE_DISABLE_COMPILE_CACHE=1
# Without this, the C library keeps large buffers that were freed.
ENV GLIBC_TUNABLES=glibc.malloc.mmap_threshold=262144
# The compose files of dstack-cluster start node/src/main.js in the working directory.
WORKDIR /app/node_modules/dstack-cluster/dist
CMD ["node", "--max-semi-space-size=32", "--no-incremental-marking-task", "--no-allocation-site-pretenuring", "node/src/main.js"]
