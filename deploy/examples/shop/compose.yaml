# A small shop. Put a password into .env (see .env.example), then run "enxame deploy".
name: shop

x-app: &app
  build: ./app
  environment:
    PGHOST: db
    PGUSER: postgres
    LOG_LEVEL: ${LOG_LEVEL:-info}
  secrets: [db_password]

# A new task takes over before the old one stops, and a failed update is undone.
x-rolling: &rolling
  order: start-first
  failure_action: rollback

services:
  nginx:
    image: nginx:1.28-alpine
    volumes:
      - ./nginx.conf:/etc/nginx/conf.d/default.conf:ro
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1/nginx-health
      interval: 10s
      start_period: 1m
      start_interval: 1s
    depends_on:
      web:
        condition: service_healthy
    deploy:
      replicas: 2
      update_config: *rolling
      labels:
        enxame.http: ${SHOP_HOST:-shop.localhost}
        enxame.check: /

  web:
    <<: *app
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1:8000/health
      interval: 10s
      start_period: 1m
      start_interval: 1s
    depends_on:
      migrate:
        condition: service_completed_successfully
    deploy:
      replicas: 2
      update_config: *rolling
      labels:
        # The health check shows that the program runs. This shows that it can serve a page from the database.
        enxame.check: ":8000/"

  worker:
    <<: *app
    command: node worker.js
    restart: always
    depends_on:
      migrate:
        condition: service_completed_successfully

  migrate:
    <<: *app
    command: node migrate.js
    depends_on:
      db:
        condition: service_healthy

  db:
    image: postgres:17-alpine
    environment:
      POSTGRES_PASSWORD_FILE: /run/secrets/db_password
    secrets: [db_password]
    volumes:
      - db:/var/lib/postgresql/data
    stop_grace_period: 1m
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U postgres
      interval: 10s
      start_period: 2m
      start_interval: 1s

volumes:
  db:

secrets:
  db_password:
    environment: DB_PASSWORD
