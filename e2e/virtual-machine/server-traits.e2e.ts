/** A node on a kernel without the memory controller, as on Raspberry Pi OS, and with the AppArmor labels of Ubuntu 26.04. */
import { testInMachine, type Step } from './steps.js';

/** The rules about signals that Enxame 0.6 loaded. */
const olderProfile = `profile docker-default flags=(attach_disconnected) {
  file, network, capability, umount, signal (receive) peer=unconfined, signal (send, receive) peer=docker-default, }`;
const loadOlderProfile = `echo '${olderProfile}' | apparmor_parser --replace --skip-cache 2> /dev/null`;

/** This kernel is too old to stack the labels by itself, so the container asks for it. */
const signalsChild = `docker run --rm --network none --security-opt 'apparmor=docker-default//&unconfined' box \\
  /bin/busybox sh -c 'cat /proc/self/attr/current; /bin/busybox sleep 60 & kill $! && echo signalled'`;

const steps: Step[] = [
  ['has no memory controller', 'grep -c memory /sys/fs/cgroup/cgroup.controllers', /^0$/],
  [
    'warns about it, and names the boot option',
    "docker info --format '{{.MemoryLimit}} {{.Warnings}}'",
    /^false \[WARNING: No memory limit support.*cgroup_enable=memory/,
  ],
  [
    'runs a container without its memory limit and reservation, and warns',
    'docker run -d --name limited --network none -m 64m --memory-reservation 32m box /bin/busybox sleep 600',
    /^WARNING: Your kernel does not support memory limit.*cgroup_enable=memory.*\|[0-9a-f]{64}$/,
  ],
  [
    'changes its other limits',
    'docker update -m 48m --pids-limit 17 limited > /dev/null 2>&1; find /sys/fs/cgroup -name pids.max | xargs cat | grep -cx 17',
    /^1$/,
  ],
  [
    "has replaced an earlier version's AppArmor profile, so stacked labels can signal each other",
    signalsChild,
    /^docker-default\/\/&unconfined \(\w+\)\|signalled$/,
  ],
  [
    'says that its self-test left out memory limits',
    '$NODE dist/programs/enxame.js check',
    /^Self-test passed.*\|Not tested on node-1: memory limits \(.*cgroup_enable=memory/,
  ],
  ['could not signal with the earlier profile', `${loadOlderProfile}; ${signalsChild}`, /Permission denied$/],
  [
    'fails its self-test where a profile forbids signals, and names AppArmor',
    `${loadOlderProfile.replace('signal (send, receive) peer=docker-default,', '')}; $NODE dist/programs/enxame.js check`,
    /^Self-test failed.*signal each other: permission denied.*AppArmor profile docker-default/,
  ],
];

describe('a node with the traits of other systems', function () {
  const setUp = `mount -t securityfs securityfs /sys/kernel/security; ${loadOlderProfile}
$NODE dist/programs/enxame.js dev up --name v2 --workers 0 --bare --detach > /run/up 2>&1 || cat /run/up
mkdir -p /run/box/bin && cp /bin/busybox /run/box/bin && tar -c -C /run/box . | docker import - box`;
  testInMachine(this, steps, setUp, { kernelOptions: 'cgroup_disable=memory', hasAppArmor: true });
});
