groups:
  - name: cluster
    rules:
      - alert: NodeNotScraped
        expr: up{job="nodes"} == 0
        for: 2m
        annotations: { summary: "{{ $labels.instance }} does not answer" }
      - alert: NodeDown
        expr: max(swarm_manager_nodes{state="down"}) > 0
        for: 1m
        annotations: { summary: "{{ $value }} nodes are down" }
      - alert: NoLeader
        expr: (sum(swarm_manager_leader) or vector(0)) == 0
        for: 30s
        annotations: { summary: "No manager leads: nothing is scheduled" }
      - alert: ManagerMajorityAtRisk
        expr: sum(swarm_node_manager) < 3 and sum(swarm_node_manager offset 1h) >= 3
        for: 5m
        annotations: { summary: "Fewer than three managers are left" }
      - alert: TasksWait
        expr: max(swarm_manager_tasks_total{state="pending"}) > 0
        for: 5m
        annotations: { summary: "{{ $value }} tasks find no node: docker service ps says why" }
  - name: problems
    rules:
      # Everything that "enxame status" reports, except what another problem or a reboot explains.
      # The range bridges the seconds in which a new leader reports nothing.
      - alert: Problem
        expr: max by (key, check, type, name, stack) (max_over_time(enxame_problem{cause=""}[1m]))
        for: 2m
        annotations: { summary: "{{ $labels.type }} {{ $labels.name }} has a problem ({{ $labels.check }}): run enxame status" }
      - alert: ProblemsNotReported
        expr: absent(enxame_problems)
        for: 5m
        annotations: { summary: "No leader reports the cluster's problems" }
      - alert: UpdateRolledBack
        expr: max by (service, stack) (enxame_service_rolled_back) > max by (service, stack) (enxame_service_rolled_back offset 10m)
        annotations: { summary: "An update was rolled back: run enxame why {{ $labels.service }}" }
  - name: machines
    rules:
      - alert: DiskNearlyFull
        expr: node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1
        for: 5m
        annotations: { summary: "{{ $labels.instance }} has less than 10 % of {{ $labels.mountpoint }} left" }
      - alert: MemoryNearlyFull
        expr: node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes < 0.05
        for: 5m
        annotations: { summary: "{{ $labels.instance }} has less than 5 % of its memory left" }
  - name: containers
    rules:
      - alert: ContainerNearItsMemoryLimit
        expr: container_memory_working_set_bytes / (container_spec_memory_limit_bytes > 0) > 0.9
        for: 5m
        annotations: { summary: "{{ $labels.name }} uses over 90 % of its memory limit" }
      - alert: ContainerThrottled
        expr: rate(container_cpu_cfs_throttled_periods_total[5m]) / (rate(container_cpu_cfs_periods_total[5m]) > 0) > 0.5
        for: 10m
        annotations: { summary: "{{ $labels.name }} is slowed down by its CPU limit" }
      - alert: ContainerUnhealthy
        expr: container_health_state == 0
        for: 2m
        annotations: { summary: "{{ $labels.name }} fails its health check" }
