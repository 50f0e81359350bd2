import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { exampleObjects, plainTask } from '../../../cluster/sessions/testing/example-cluster.js';
import { ClosedPorts } from './closed-ports.js';

describe('a route to a closed port', () => {
  it('is a problem once the program has had time to start, and until it listens', async () => {
    const objects = exampleObjects([plainTask('t1', 'a', 'running', 'running')]);
    const web = objects.services![0]!;
    const spec = { ...web.spec, Labels: { 'enxame.http': 'a.example.com:80' } };
    const view = viewOf({ ...objects, services: [{ ...web, spec }] });
    const program = { isLoopback: true, questions: 0 };
    const ports = new ClosedPorts(async () => {
      program.questions++;
      return { port: 80, listeners: [{ port: 80, isLoopback: program.isLoopback }] };
    });
    expect(await ports.findings(view, 5_000)).to.deep.equal([]);
    expect(JSON.stringify(await ports.findings(view, 20_000))).to.include('only on localhost');
    program.isLoopback = false;
    for (const nowMs of [30_000, 40_000]) expect(await ports.findings(view, nowMs)).to.deep.equal([]);
    expect(program.questions).to.equal(2);
  });
});
