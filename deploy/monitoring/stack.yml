# Prometheus and Grafana for this cluster:
#   docker secret create grafana_password FILE
#   docker stack deploy -c stack.yml monitoring
#   enxame forward monitoring_grafana 3000      # then log in as admin at http://127.0.0.1:3000
# No port is published, because Prometheus has no login. If you publish one, limit it with the label enxame.ports.allow.
# Every node needs "metrics-addr" in /etc/enxame/config.json; see docs/operate/metrics.md.
services:
  prometheus:
    image: prom/prometheus:v2.53.0
    user: root
    configs:
      - source: prometheus
        target: /etc/prometheus/prometheus.yml
      - source: alerts
        target: /etc/prometheus/alerts.yml
    volumes:
      # Service discovery asks a manager.
      - /var/run/docker.sock:/var/run/docker.sock:ro
      - prometheus:/prometheus
    deploy:
      placement:
        constraints: [node.role == manager]

  grafana:
    image: grafana/grafana:11.1.0
    configs:
      - source: datasource
        target: /etc/grafana/provisioning/datasources/prometheus.yml
      - source: boards
        target: /etc/grafana/provisioning/dashboards/boards.yml
      - source: cluster
        target: /var/lib/grafana/boards/cluster.json
    volumes:
      - grafana:/var/lib/grafana
    environment:
      # Grafana reads it only when it creates its database.
      GF_SECURITY_ADMIN_PASSWORD__FILE: /run/secrets/grafana_password
    secrets: [grafana_password]

configs:
  prometheus: { file: ./prometheus.yml }
  alerts: { file: ./alerts.yml }
  datasource: { file: ./grafana/datasource.yml }
  boards: { file: ./grafana/boards.yml }
  cluster: { file: ./grafana/cluster.json }

secrets:
  grafana_password: { external: true }

volumes:
  prometheus:
  grafana:
