version: "3.9"
services:
  web:
    image: enxame/busybox:1
    command:
      - sh
      - -c
      - |
        trap 'echo "stopped $VERSION" >> /data/history; exit' INT
        echo "started $VERSION" >> /data/history
        echo "version $VERSION, password $$(cat /run/secrets/password)" > /srv/index.html
        httpd -f -p 8080 -h /srv &
        wait
    stop_signal: SIGINT
    ports: ["8080:8080"]
    secrets: [password]
    volumes: ["data:/data"]
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:8080/"]
      interval: 5s
      timeout: 30s
    deploy:
      labels: [enxame.http=shop.internal, enxame.http.port=8080]
      resources:
        limits: { cpus: "0.5", memory: 64M, pids: 50 }
secrets:
  password:
    file: password.txt
volumes:
  data:
