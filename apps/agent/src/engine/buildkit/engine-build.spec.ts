import { expect } from 'chai';
import { frontendOptionsOf } from './engine-build.js';
import { buildRequestFrom } from './frontend-options.js';

describe('a BuildKit build without buildx', () => {
  it('converts the query to frontend options', () => {
    const query = new URLSearchParams({
      remote: 'client-session',
      dockerfile: 'app.Dockerfile',
      buildargs: '{"A":"b","UNSET":null}',
      labels: '{"l":"m"}',
      cachefrom: '["one","two"]',
      ulimits: '[{"Name":"nofile","Hard":20,"Soft":10}]',
      networkmode: 'default',
      shmsize: '0',
      target: 'last',
      nocache: '1',
      pull: 'true',
    });
    query.append('extrahosts', 'a:10.0.0.1');
    query.append('extrahosts', 'b:::1');
    const options = frontendOptionsOf(query);
    expect(options).to.deep.equal({
      filename: 'app.Dockerfile',
      target: 'last',
      'cache-from': 'one,two',
      'add-hosts': 'a:10.0.0.1,b:::1',
      ulimit: 'nofile=10:20',
      'no-cache': '',
      'image-resolve-mode': 'pull',
      'build-arg:A': 'b',
      'label:l': 'm',
    });
    expect(buildRequestFrom(options).hostConfig).to.deep.equal({
      ExtraHosts: ['a:10.0.0.1', 'b:::1'],
      Ulimits: [{ Name: 'nofile', Soft: 10, Hard: 20 }],
    });
    expect(frontendOptionsOf(new URLSearchParams({ remote: 'https://host/x.git' }))).to.deep.equal({
      context: 'https://host/x.git',
    });
    expect(() => frontendOptionsOf(new URLSearchParams({ buildargs: '[]' }))).to.throw('buildargs');
  });
});
