import { expect } from 'chai';
import { losesEarlyOutput, waitMsAt } from './delay-first-output.js';

describe('the delay before the first output', () => {
  it('applies only to Python clients', () => {
    const inPython = [
      'docker-sdk-python/7.1.0',
      'docker-py/1.10.6',
      'docker-compose/1.29.2 docker-py/5.0.3 Linux/6.1.0',
      'ansible-community.docker',
    ];
    const others = ['Docker-Client/28.2.2 (linux)', 'compose/v2.26.1', 'Go-http-client/1.1', ''];
    expect([...inPython, ...others].filter(losesEarlyOutput)).to.deep.equal(inPython);
  });

  it("grows with the machine's load, up to a limit", () => {
    expect([0, 1, 4, 100].map((load) => waitMsAt(20, load))).to.deep.equal([20, 20, 80, 300]);
  });
});
