/** Needs a kernel with AppArmor, as ../sandbox/app-armor.system.spec.ts does. */
import { eventually } from '#libs/concurrency/testing';
import { expect } from 'chai';
import { hasAppArmor } from '../sandbox/app-armor.js';
import { execFileSync } from 'node:child_process';
import { Bench, runtimes } from './testing/conformance-fixture.js';

describe('AppArmor for enxame-runtime', function () {
  this.timeout(60_000);
  let bench: Bench;

  before(async function () {
    if (!hasAppArmor()) this.skip();
    bench = await Bench.make(runtimes[0]!);
  });
  after(() => bench?.close());

  it('confines the program of a bundle, and execs unless they ask for another profile', async () => {
    for (const name of ['one', 'two']) {
      const profile = `profile enxame-oci-${name} { file, network, capability, signal, ptrace, }`;
      execFileSync('apparmor_parser', ['--replace', '--skip-cache'], { input: profile });
    }
    const { id, bundle } = await bench.running({
      process: {
        args: ['sh', '-c', 'cat /proc/self/attr/current; exec sleep 100'],
        apparmorProfile: 'enxame-oci-one',
      },
    });
    const exec = ['exec', id, 'cat', '/proc/self/attr/current'];
    expect((await bench.call(...exec)).stdout).to.equal('enxame-oci-one (enforce)\n');
    await eventually('its output', async () => (await bench.output(bundle)).endsWith('\n'));
    expect(await bench.output(bundle)).to.equal('enxame-oci-one (enforce)\n');
    exec.splice(1, 0, '--apparmor', 'enxame-oci-two');
    expect((await bench.call(...exec)).stdout).to.equal('enxame-oci-two (enforce)\n');
    const unknown = await bench.bundle({ process: { apparmorProfile: 'no-such' } });
    const { outcome } = await bench.create(unknown);
    const started =
      outcome.code === 0 ? await bench.call('run', '--bundle', unknown, bench.newId()) : outcome;
    expect(started.stderr).to.contain('apply AppArmor profile no-such');
  });
});
