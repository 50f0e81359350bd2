import type { SelfTestStep } from '#libs/model';
import { expect } from 'chai';
import { firewallsIn, suspectsOf, type MachineSettings } from './suspects.js';

describe('the likely cause of a failed self-test', () => {
  const healthy: MachineSettings = { isForwarding: true, filteredDevices: [], firewalls: [] };
  const firewalls = ['input', 'forward'].map((hook) => ({ table: 'ip filter', hook }));
  const cases: [step: SelfTestStep, error: string, settings: Partial<MachineSettings>, reasons: RegExp[]][] =
    [
      [
        'start',
        'load AppArmor profile docker-default: Found reference to variable',
        { firewalls },
        [/^AppArmor/],
      ],
      ['image', 'ENOSPC: no space left on device', {}, [/disk is full/]],
      ['signal', 'permission denied', { securityModule: 'apparmor' }, [/AppArmor profile docker-default/]],
      ['start', 'permission denied', { securityModule: 'selinux' }, [/setenforce 0/]],
      ['vxlan', 'Error: Unknown device type.', {}, [/linux-modules-extra/]],
      ['exec', 'something new', {}, [/node's log/]],
      ['outgoing', 'timed out', { filteredDevices: ['e1-a'] }, [/rp_filter must be 0 on e1-a/]],
      [
        'published-port',
        'timed out',
        { isForwarding: false, firewalls },
        [/ip_forward/, /forwarding rules .* "ip filter"/],
      ],
      ['dns', 'timed out', { isForwarding: false, firewalls }, [/input rules .* "ip filter"/]],
      ['outgoing', 'timed out', {}, [/a forwarding rule/]],
    ];
  for (const [step, error, settings, reasons] of cases) {
    it(`${step}: ${reasons.join(', ')}`, () => {
      const suspects = suspectsOf(step, error, { ...healthy, ...settings }, '/data');
      expect(suspects).to.have.length(reasons.length);
      suspects.forEach(({ reason }, index) => expect(reason).to.match(reasons[index]!));
    });
  }

  it("names the node's own data directory", () =>
    expect(suspectsOf('start', 'mount overlay', healthy, '/data')[0]?.command).to.equal('findmnt -T /data'));

  it("finds other programs' chains that drop by policy, by rule or in a chain they jump to", () => {
    const chain = (table: string, policy = 'accept') => ({
      chain: { family: 'inet', table, name: 'base', hook: 'forward', policy },
    });
    const rule = (table: string, name: string, statement: object) => ({
      rule: { family: 'inet', table, chain: name, expr: [statement] },
    });
    const nftables = [
      chain('policy', 'drop'),
      chain('jumps'),
      rule('jumps', 'base', { jump: { target: 'inner' } }),
      rule('jumps', 'inner', { xt: { type: 'target', name: 'REJECT' } }),
      chain('harmless'),
      rule('harmless', 'unused', { drop: null }),
      chain('enxame_node', 'drop'),
    ];
    const tables = firewallsIn(JSON.stringify({ nftables })).map(({ table }) => table);
    expect(tables).to.deep.equal(['inet policy', 'inet jumps']);
  });
});
