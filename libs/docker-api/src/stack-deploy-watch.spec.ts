import { expect } from 'chai';
import { EventEmitter } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { StackDeployWatch } from './stack-deploy-watch.js';

describe('StackDeployWatch', () => {
  const list = '/services?filters={"label":{"com.docker.stack.namespace=shop":true}}';
  const [create, update, lookUp] = ['/services/create', '/services/a/update', '/distribution/a/b:1/json'];

  /** Returns the requests of one connection, each after the reports that it caused. */
  async function story(urls: string[], { agent = 'Docker-Client/28.0.0 (linux)', mayDeploy = true } = {}) {
    const told: string[] = [];
    const watch = new StackDeployWatch(({ stack, isRunning }) => {
      told.push(`${stack} ${isRunning ? 'begins' : 'ends'}`);
    });
    const socket = new EventEmitter();
    const request = { socket, headers: { 'user-agent': agent } } as IncomingMessage;
    for (const url of urls) {
      const { pathname: path, searchParams: query } = new URL(url, 'http://node');
      await watch.observe({ request, path, query }, () => mayDeploy);
      told.push(url);
    }
    socket.emit('close');
    return told;
  }

  it('reports a command from before its first write until its connection closes', async () => {
    expect(await story([list, lookUp, create, lookUp, update])).to.deep.equal([
      list,
      'shop begins',
      lookUp,
      create,
      lookUp,
      update,
      'shop ends',
    ]);
  });

  it('reports the end when the command begins to wait for its tasks', async () => {
    expect(await story([list, create, '/tasks'])).to.deep.equal([
      list,
      'shop begins',
      create,
      'shop ends',
      '/tasks',
    ]);
  });

  it('ignores other commands, other clients, and callers who may not deploy the stack', async () => {
    for (const urls of [[list], [create], [list, '/tasks', update], ['/services?filters=x', create]])
      expect(await story(urls)).to.deep.equal(urls);
    for (const options of [{ agent: 'Go-http-client/1.1' }, { mayDeploy: false }])
      expect(await story([list, create], options)).to.deep.equal([list, create]);
  });
});
