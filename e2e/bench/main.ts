/** `npm run bench -- NAME...`: runs the named benchmarks. Those that compare with a peer measure it in the same run. */
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { benchAutoscale } from './autoscale.js';
import { backupBenches } from './backup/sections.js';
import { benchBalance } from './balance.js';
import { benchBuild } from './build.js';
import { benchCanary } from './canary.js';
import { benchContainers } from './containers.js';
import { benchCron } from './cron.js';
import { benchDashboard } from './dashboard.js';
import { benchData } from './data.js';
import { benchDeploy } from './deploy.js';
import { benchFailover } from './failover.js';
import { benchGatewayChanges } from './gateway/changes.js';
import { benchGatewayReleases } from './gateway/releases.js';
import { benchGatewaySpeed } from './gateway/speed.js';
import { benchIdleStandbys } from './idle-standbys.js';
import { benchIdle } from './idle.js';
import { benchInterfaces } from './interfaces/bench.js';
import { benchLeaderFailover } from './leader-failover.js';
import { benchLogs } from './logs.js';
import { benchPlace } from './place.js';
import { benchPlan } from './plan.js';
import { benchPull } from './pull.js';
import { benchRaft } from './raft/bench.js';
import { benchRaftRestart } from './raft/restart.js';
import { benchRebalance } from './rebalance.js';
import { benchRestart } from './restart.js';
import { benchRollout } from './rollout.js';
import { benchScale } from './scale/scale.js';
import { benchSoak } from './soak.js';
import { benchStandby } from './standby.js';
import { benchStart } from './start.js';
import { benchPreview } from './preview.js';
import { benchLogin } from './login.js';

const isQuick = process.argv.includes('--quick');
const benches: Record<string, () => Promise<void>> = {
  start: benchStart,
  idle: () => benchIdle(isQuick),
  interfaces: () => benchInterfaces(isQuick),
  autoscale: () => benchAutoscale(isQuick),
  ...backupBenches(isQuick),
  containers: benchContainers,
  dashboard: () => benchDashboard(isQuick),
  failover: () => benchFailover(isQuick),
  'leader-failover': benchLeaderFailover,
  'raft-restart': benchRaftRestart,
  raft: () => benchRaft(isQuick),
  logs: () => benchLogs(isQuick),
  pull: benchPull,
  build: benchBuild,
  balance: benchBalance,
  rollout: () => benchRollout(isQuick),
  canary: () => benchCanary(isQuick),
  plan: async () => benchPlan(),
  place: benchPlace,
  preview: () => benchPreview(isQuick),
  login: benchLogin,
  cron: () => benchCron(isQuick),
  rebalance: () => benchRebalance(isQuick),
  scale: benchScale,
  restart: benchRestart,
  deploy: () => benchDeploy(isQuick),
  data: () => benchData(isQuick),
  standby: () => benchStandby(isQuick),
  'idle-standbys': () => benchIdleStandbys(isQuick),
  soak: () => benchSoak(isQuick),
  gateway: () => benchGatewayChanges(isQuick).then(() => benchGatewaySpeed(isQuick)),
  'gateway-changes': () => benchGatewayChanges(isQuick),
  'gateway-releases': () => benchGatewayReleases(isQuick),
  'gateway-speed': () => benchGatewaySpeed(isQuick),
};

process.env.PATH = `${join(fileURLToPath(new URL('../../..', import.meta.url)), 'build/tools/bin')}${delimiter}${process.env.PATH}${delimiter}/usr/sbin:/sbin`;
// With this variable, Node.js takes up to 0.2 s longer to start. Most machines do not set it.
delete process.env.NODE_EXTRA_CA_CERTS;
const names = process.argv.slice(2).filter((argument) => argument !== '--quick');
if (names.length === 0 || names.some((name) => !(name in benches))) {
  console.error(`usage: npm run bench -- ${Object.keys(benches).join(' | ')} [--quick]`);
  process.exit(2);
}
for (const name of names) await benches[name]?.();
