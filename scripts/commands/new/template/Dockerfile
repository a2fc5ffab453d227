# A node of the cluster with this service. For a release, name NODE_IMAGE by its digest.
ARG NODE_IMAGE=node:24.24.0-bookworm-slim

FROM ${NODE_IMAGE} AS packages
WORKDIR /app
COPY package.json package-lock.json dstack-cluster-*.tgz ./
RUN npm ci --omit=dev --ignore-scripts

FROM ${NODE_IMAGE}
COPY --from=packages /app /app
# Name further files and folders that the service imports here.
COPY *.ts /app/
RUN chmod -R a+rX /app/*.ts /app/package.json && install -d -o node -g node /data
USER node
ENV DATA_DIR=/data SERVICES=/app/service.ts NODE_DISABLE_COMPILE_CACHE=1
# Without this, the C library keeps large buffers that were freed.
ENV GLIBC_TUNABLES=glibc.malloc.mmap_threshold=262144
# The compose files of dstack-cluster start node/src/main.js in the working directory.
WORKDIR /app/node_modules/dstack-cluster/dist
CMD ["node", "--max-semi-space-size=32", "--no-incremental-marking-task", "--no-allocation-site-pretenuring", "node/src/main.js"]
