/** Runs one step of a plan, either in a shell on the machine or through a manager's API. */
import type { DockerNode, Operations } from '#libs/api-client';
import { describeError, type TrafficEncryption } from '#libs/model';
import { disconnect } from '../ssh.js';
import { UserError, readFileOf } from '../user-error.js';
import { whenAptIsFree } from './apt-lock.js';
import { clusterPorts, packageFolder } from './machine-facts.js';
import { callNode, machineAt, sshArgumentsOf, type Machine } from './machine.js';
import {
  awaited,
  listTasks,
  servicesOf,
  Steadiness,
  steadyMs,
  successorsOf,
  unsettledServicesOf,
  wantedTasks,
  type ListedTask,
} from './moved-services.js';
import type { Step } from './step.js';
import { waitForNode } from './wait-for-node.js';

const drainWaitMs = 120_000;
const roleWaitMs = 60_000;
/** The file that lists the ports opened by `enxame up`, so that they can be closed again. */
const openedPorts = '/etc/enxame/opened-ports';

/** A script that waits until the node responds. */
export const awaitingNode = (seconds: number): string => `deadline=$(($(date +%s) + ${seconds}))
until error=$(enxame engine GET /_ping 2>&1 > /dev/null); do
  [ "$(date +%s)" -lt "$deadline" ] || { echo "$error" >&2; exit 1; }
  sleep 1
done`;

/** A command that prints the warnings of the package's own scripts, which apt mixes into its output. */
const warningsInLog = `tr -d '\\r' < "$log" | sed -n 's/^enxame: //p'`;

/** A script that adds the package that apt has installed to `$folder`, for a rollback. It warns if it cannot. */
export const keepingInstalled = `old=$(dpkg-query -W -f '\${db:Status-Status} \${Version} \${Architecture}' enxame 2> /dev/null) || true
set -- $old
if [ "$1" = installed ]; then
  old=enxame_$2_$3.deb
  if (cd "$folder" && { [ -e "$old" ] || cp "/var/cache/apt/archives/$old" . || timeout 120 apt-get download "enxame=$2"; } && [ -e "$old" ]) < /dev/null > /dev/null 2>&1
  then touch -d '1 second ago' "$folder/$old"
  else
    rm -f "$folder/$old"
    echo "the package of version $2 is not available here, so a rollback needs --package $old"
  fi
fi`;

/**
 * A script that installs a package. With a version as its argument, it uses a package that is already on the machine.
 * Otherwise it reads the package from stdin. The last two packages are kept for rollbacks.
 */
const installation = `set -e
folder=${packageFolder}
mkdir -p "$folder"
kept=$1
if [ -z "$kept" ]; then
  trap 'rm -f "$folder/coming"' EXIT
  cat > "$folder/coming"
  file=$folder/$(dpkg-deb -W --showformat='\${Package}_\${Version}_\${Architecture}.deb' "$folder/coming")
  mv "$folder/coming" "$file"
else
  file=$(ls "$folder/enxame_$kept"_*.deb)
fi
log=$(mktemp)
trap 'rm -f "$log"' EXIT
export DEBIAN_FRONTEND=noninteractive
${keepingInstalled}
touch "$file"
# An earlier installation may have been interrupted. If it fails again, this package may be the repair.
finish() { dpkg --configure -a > /dev/null 2>&1 || true; }
# A rollback must not first wait for the version that it replaces.
[ -n "$kept" ] || finish
install() { apt-get install -qq -y --allow-downgrades --reinstall -o DPkg::Lock::Timeout=120 "$file" < /dev/null; }
install > "$log" 2>&1 || { [ -n "$kept" ] && finish && install || { apt-get -qq update && install; }; } >> "$log" 2>&1 || { tail -n 40 "$log" >&2; exit 1; }
echo "$(enxame --version) $(sha256sum "$file" | cut -d' ' -f1)" > "$folder/installed"
ls -t "$folder"/*.deb | tail -n +3 | xargs -r rm -f
${awaitingNode(120)}
${warningsInLog}`;

const addingUser = 'PATH=$PATH:/usr/sbin:/sbin; usermod -aG docker -- "$1"';

const opening = `set -e
kind=$1; shift
mkdir -p /etc/enxame
for port; do
  if [ "$kind" = ufw ]; then ufw allow "$port" comment enxame > /dev/null
  else firewall-cmd -q --permanent --add-port="$port"; firewall-cmd -q --add-port="$port"; fi
  echo "$kind $port" >> ${openedPorts}
done`;

const closing = `[ -e ${openedPorts} ] || exit 0
while read -r kind port; do
  if [ "$kind" = ufw ]; then ufw delete allow "$port" > /dev/null
  else firewall-cmd -q --permanent --remove-port="$port"; firewall-cmd -q --remove-port="$port"; fi
done < ${openedPorts}
rm ${openedPorts}
rmdir /etc/enxame 2> /dev/null || true`;

const removal = `set -e
export DEBIAN_FRONTEND=noninteractive ENXAME_PURGE_DATA=yes
log=$(mktemp)
trap 'rm -f "$log"' EXIT
apt-get "$1" -qq -y -o DPkg::Lock::Timeout=120 enxame < /dev/null > "$log" 2>&1 || { tail -n 20 "$log" >&2; exit 1; }
${warningsInLog}`;

/** `manager` must stay in the cluster. Returns the step's warnings, one in each line. */
export async function runPlanStep(step: Step, manager: Machine): Promise<string | void> {
  switch (step.do) {
    case 'install': {
      const machine = machineAt(step.host);
      const [version, content] = step.file === undefined ? [step.version, ''] : ['', readFileOf(step.file)];
      return whenAptIsFree(machine, () => machine.run(installation, [version], content));
    }
    case 'open-ports':
      await machineAt(step.host).run(opening, [step.firewall, ...step.ports]);
      return;
    case 'add-user':
      await machineAt(step.host).run(addingUser, [step.user]);
      return disconnect(sshArgumentsOf(step.host));
    case 'begin': {
      const pool = step.addressPool === undefined ? {} : { DefaultAddrPool: [step.addressPool] };
      const { encryption: DataPath } = step;
      const spec = DataPath === undefined ? {} : { Spec: { EncryptionConfig: { DataPath } } };
      return enterSwarm(machineAt(step.host), 'init', { SubnetSize: 24, ...pool, ...spec });
    }
    case 'join':
      return join(machineAt(step.host), manager, step.as);
    case 'encrypt':
      return encrypt(manager, step.encryption);
    case 'promote':
      await changeNode(manager, step.nodeId, { Role: 'manager' });
      return untilNode(manager, step.nodeId, 'the promotion', ({ ManagerStatus }) => Boolean(ManagerStatus));
    case 'demote':
      await changeNode(manager, step.nodeId, { Role: 'worker' });
      return untilNode(manager, step.nodeId, 'the demotion', ({ ManagerStatus }) => !ManagerStatus);
    case 'drain':
      return drain(manager, step);
    case 'leave':
      await callNode(machineAt(step.host), 'POST', '/swarm/leave?force=1');
      return;
    case 'forget':
      await callNode(manager, 'DELETE', `/nodes/${step.nodeId}?force=1`);
      return;
    case 'close-ports':
      await machineAt(step.host).run(closing);
      return;
    case 'uninstall': {
      const machine = machineAt(step.host);
      return whenAptIsFree(machine, () => machine.run(removal, [step.withState ? 'purge' : 'remove']));
    }
  }
}

/**
 * Creates or joins a cluster. The API request fails after 20 seconds while the node keeps trying, so after an error
 * this waits for the outcome: a busy machine needs longer.
 */
async function enterSwarm(machine: Machine, how: 'init' | 'join', body: object): Promise<void> {
  const state = async (): Promise<string> =>
    (await callNode<{ Swarm: { LocalNodeState: string } }>(machine, 'GET', '/info')).Swarm.LocalNodeState;
  const wasAlone = (await state()) === 'inactive';
  try {
    await callNode(machine, 'POST', `/swarm/${how}`, body);
  } catch (error) {
    if (!wasAlone) throw error;
    const settled = await waitForNode('the node to join', roleWaitMs, async () => {
      const current = await state();
      return current === 'pending' ? undefined : current;
    }).catch(() => undefined);
    if (settled !== 'active') throw error;
  }
}

async function join(machine: Machine, manager: Machine, role: 'manager' | 'worker'): Promise<void> {
  const { JoinTokens } = await callNode<{ JoinTokens: { Manager: string; Worker: string } }>(
    manager,
    'GET',
    '/swarm',
  );
  const { Swarm } = await callNode<{ Swarm: { NodeAddr: string; RemoteManagers: { Addr: string }[] } }>(
    manager,
    'GET',
    '/info',
  );
  const isOther = (address: string): number => Number(!address.startsWith(`${Swarm.NodeAddr}:`));
  // Try this manager first. Where traffic is encrypted, the other managers' ports may be closed to non-members.
  const RemoteAddrs = Swarm.RemoteManagers.map(({ Addr }) => Addr).sort((a, b) => isOther(a) - isOther(b));
  const JoinToken = role === 'manager' ? JoinTokens.Manager : JoinTokens.Worker;
  try {
    await enterSwarm(machine, 'join', { RemoteAddrs, JoinToken });
  } catch (error) {
    if (!(error instanceof UserError)) throw error;
    const ports =
      `Check that ${clusterPorts.join(', ')} are open between all machines, including in your provider's firewall. ` +
      `If all traffic is encrypted, open only 2378/udp on every machine, and 2377/tcp on ${Swarm.NodeAddr} so that machines can join`;
    throw new UserError(`${error.message}\n${ports}.`, { cause: error });
  }
}

async function encrypt(manager: Machine, DataPath: TrafficEncryption): Promise<void> {
  const { Version } = await callNode<{ Version: { Index: number } }>(manager, 'GET', '/swarm');
  await callNode(manager, 'POST', `/swarm/update?version=${Version.Index}`, {
    EncryptionConfig: { DataPath },
  });
}

async function changeNode(manager: Machine, id: string, fields: object): Promise<void> {
  const { Spec, Version } = await callNode<DockerNode>(manager, 'GET', `/nodes/${id}`);
  await callNode(manager, 'POST', `/nodes/${id}/update?version=${Version.Index}`, { ...Spec, ...fields });
}

async function untilNode(
  manager: Machine,
  id: string,
  what: string,
  isSo: (node: DockerNode) => boolean,
): Promise<void> {
  await waitForNode(what, roleWaitMs, async () =>
    isSo(await callNode<DockerNode>(manager, 'GET', `/nodes/${id}`)) ? true : undefined,
  );
}

/**
 * Drains the node, and waits until its services run elsewhere. If they fail there, the node can still take them back.
 * Returns warnings.
 */
async function drain(manager: Machine, { nodeId, name }: { nodeId: string; name: string }): Promise<string> {
  const running = async (): Promise<ListedTask[]> =>
    (await listTasks(manager, { node: [nodeId] })).filter(({ Status }) => Status.State === 'running');
  // If the node was drained before, as by a failed attempt, check all tasks. Nothing records which ones that drain
  // moved.
  const wasDrained =
    (await callNode<DockerNode>(manager, 'GET', `/nodes/${nodeId}`)).Spec.Availability === 'drain';
  const leaving = [...(await running()), ...(wasDrained ? await wantedTasks(manager) : [])];
  await changeNode(manager, nodeId, { Availability: 'drain' });
  try {
    await waitForNode("the node's tasks to stop", drainWaitMs, async () => {
      const left = await running();
      if (left.length === 0) return true;
      const names = (await servicesOf(manager, left)).map(({ Spec }) => Spec.Name).join(', ');
      throw new Error(`${names} still runs there. To see why its replacement does not: enxame why SERVICE`);
    });
    await untilHandedOver(manager, name);
    return await untilSteady(manager, leaving);
  } catch (error) {
    const scope = wasDrained
      ? `\n${name} was drained earlier, so every service of the cluster was checked.`
      : '';
    const undo = `docker node update --availability active ${name}`;
    throw new UserError(
      `${describeError(error)}${scope}\nThe node stays drained. To use it again, run: ${undo}`,
    );
  }
}

/** Waits until other tasks do the work of these, and prints what it has seen. Returns warnings. */
async function untilSteady(manager: Machine, leaving: readonly ListedTask[]): Promise<string> {
  const steadiness = new Steadiness();
  const namesOf = async (tasks: readonly ListedTask[]): Promise<string> =>
    (await servicesOf(manager, tasks)).map(({ Spec }) => Spec.Name).join(', ');
  const steady = await waitForNode('the services to run on other nodes', drainWaitMs, async () => {
    const successors = successorsOf(leaving, await wantedTasks(manager));
    const young = awaited(successors, steadiness.unproven(successors, performance.now()));
    const left = await unsettledServicesOf(manager, leaving);
    if (left.length > 0) throw new Error(left.join('; '));
    if (young.length === 0) return successors;
    throw new Error(`${await namesOf(young)} has not stayed up. To see why: enxame why SERVICE`);
  });
  if (steady.length > 0)
    console.log(
      `Running on other nodes for ${steadyMs.first / 1000} s or more, but not tested with requests: ${await namesOf(steady)}`,
    );
  const unseen = leaving.filter((task) => successorsOf([task], steady).length === 0);
  if (unseen.length === 0) return '';
  return `not every task of ${await namesOf(unseen)} was seen running on another node. See "enxame status"`;
}

/**
 * Waits until the standbys have taken over the node's volumes. A volume's last changes are sent after its tasks have
 * stopped, and would be lost if the node left earlier.
 */
async function untilHandedOver(manager: Machine, name: string): Promise<void> {
  type List = Operations['listVolumeStandbys']['response'];
  await waitForNode("the standbys to take over the node's volumes", drainWaitMs, async () => {
    const { standbys } = await callNode<List>(manager, 'GET', '/enxame/v1/volume-standbys');
    const left = standbys.find(
      ({ home, node, condition }) => home === name && node && condition !== 'needed',
    );
    if (left === undefined) return true;
    // The timeout reports the last error.
    throw new Error(`${left.volumes.join(', ')}: ${left.reason ?? 'not handed over yet'}`);
  });
}
