FROM node:24-bookworm-slim AS base
WORKDIR /app
COPY *.mjs ./

FROM base AS store
RUN mkdir /data && chown node /data
USER node
VOLUME /data
HEALTHCHECK --interval=1s --timeout=20s --start-period=2m CMD ["bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/5000"]
CMD ["node", "store.mjs"]

FROM base AS app
CMD ["node", "app.mjs"]

FROM base AS proxy
CMD ["node", "proxy.mjs"]
