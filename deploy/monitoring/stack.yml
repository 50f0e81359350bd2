# Prometheus and Grafana for this cluster: docker stack deploy -c stack.yml monitoring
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
    ports: ["9090:9090"]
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
    ports: ["3000:3000"]

configs:
  prometheus: { file: ./prometheus.yml }
  alerts: { file: ./alerts.yml }
  datasource: { file: ./grafana/datasource.yml }
  boards: { file: ./grafana/boards.yml }
  cluster: { file: ./grafana/cluster.json }

volumes:
  prometheus:
  grafana:
