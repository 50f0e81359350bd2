/** A cluster of one node on a kernel that has only cgroup v2, driven by the docker CLI. */
import { testInMachine, type Step } from './steps.js';

const steps: Step[] = [
  [
    'says which cgroups it has',
    "docker info --format '{{.CgroupVersion}} {{.CgroupDriver}}'",
    /^2 cgroupfs$/,
  ],
  ['loads an image', 'docker load -q -i build/demo/enxame-demo-1.tar', /^Loaded image: enxame\/demo:1$/],
  [
    'runs a container with limits',
    'docker run -d --name first -p 8088:8080 -m 64m --memory-swap 96m --cpus 0.5 --cpu-shares 512 --pids-limit 20 enxame/demo:1',
    /^[0-9a-f]{64}$/,
  ],
  [
    'which the kernel has',
    'cd $(dirname $(find /sys/fs/cgroup/enxame -name "memory.max" | xargs grep -l 67108864)) && cat memory.max memory.swap.max cpu.max cpu.weight pids.max; cd /enxame',
    /^67108864\|33554432\|50000 100000\|59\|20$/,
  ],
  ['serves its port', 'wget -q -O - http://127.0.0.1:8088/ | grep version', /^version 1$/],
  [
    'measures what it uses',
    "docker stats --no-stream --format '{{.Name}} {{.MemUsage}} {{.PIDs}}' first",
    /^first [1-9][\d.]*[KM]iB \/ 64MiB 1$/,
  ],
  [
    'changes limits while it runs',
    'docker update -m 32m --memory-swap 32m first; find /sys/fs/cgroup/enxame -name memory.max | xargs cat | grep -c 33554432',
    /^first\|1$/,
  ],
  [
    'stops and goes on',
    "docker pause first; docker ps --format '{{.Status}}'; docker unpause first",
    /^first\|Up .*\(Paused\)\|first$/,
  ],
  [
    'imports an image',
    'mkdir -p /run/box/bin && cp /bin/busybox /run/box/bin && tar -c -C /run/box . | docker import - box',
    /^sha256:[0-9a-f]{64}$/,
  ],
  [
    'kills what takes too much memory',
    "docker run --name greedy -m 16m --memory-swap 16m box /bin/busybox tail /dev/zero; docker inspect -f '{{.State.OOMKilled}} {{.State.ExitCode}}' greedy",
    /^true 137$/,
  ],
  ['removes it', 'docker rm -f first greedy; docker ps -aq', /^first\|greedy$/],
  [
    'deploys a service',
    'docker service create -q --name web --replicas 2 --publish 8090:8080 --limit-memory 50M enxame/demo:1 2> /dev/null',
    /^[0-9a-z]{25}$/,
  ],
  ['balances its port', 'wget -q -O - http://127.0.0.1:8090/ | grep version', /^version 1$/],
  [
    'updates it',
    "docker load -q -i build/demo/enxame-demo-2.tar > /dev/null; docker service update -q --image enxame/demo:2 web; docker service ps -f desired-state=running --format '{{.Image}}' web",
    /^web\|enxame\/demo:2\|enxame\/demo:2$/,
  ],
  ['removes it, too', 'docker service rm web; sleep 5; docker ps -aq', /^web$/],
  [
    'has nothing to complain of',
    // The agent may warn that it cannot reach its manager, which can take minutes to start in the emulator.
    `cat /var/lib/enxame/v2/node-1/*.log | grep -v '"level":30' | grep -v '"level":40.*"manager":.*"code":"unavailable"' | cut -c1-300`,
    /^$/,
  ],
  [
    'leaves nothing behind',
    '$NODE dist/programs/enxame.js dev down --name v2 > /dev/null; find /sys/fs/cgroup -mindepth 1 -type d; nft list tables',
    /^$/,
  ],
];

describe('a cluster on cgroup v2 alone', function () {
  testInMachine(
    this,
    steps,
    '$NODE dist/programs/enxame.js dev up --name v2 --workers 0 --detach > /run/up 2>&1 || cat /run/up',
  );
});
