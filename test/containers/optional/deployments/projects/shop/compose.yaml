# A proxy with mounted settings, an app and a cache. No service has `restart`, and each has a fixed port.
services:
  proxy:
    build: { context: ../images, target: proxy }
    cpus: 0.25
    ports: ["${PROXY_PORT:-8080}:80"]
    environment:
      VERSION: ${VERSION:-1}
    volumes:
      - ./proxy:/etc/proxy:ro
    depends_on: [app]
  app:
    build: { context: ../images, target: app }
    cpus: 0.25
    expose: ["8000"]
    ports: ["${APP_PORT:-8000}:8000"]
    environment:
      - STORE=http://shop_cache:5000
    depends_on: [cache]
  cache:
    build: { context: ../images, target: store }
    cpus: 0.25
    container_name: shop_cache
    ports: ["${CACHE_PORT:-5000}:5000"]
    labels: { tier: cache }
