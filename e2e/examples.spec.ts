/** Users copy the shipped stacks unchanged, so the stacks must be safe on a server with a public address. */
import { expect } from 'chai';
import { readdirSync, readFileSync } from 'node:fs';
import { parse } from 'yaml';

interface Service {
  image?: string;
  ports?: unknown[];
  environment?: Record<string, string>;
  deploy?: { labels?: Record<string, string> };
}

const deploy = new URL('../../deploy/', import.meta.url);
const services = readdirSync(deploy, { recursive: true, encoding: 'utf8' })
  .filter((path) => /(^|\/)(stack|compose)\.ya?ml$/.test(path) && !path.includes('node_modules'))
  .flatMap((path) => {
    const stack = parse(readFileSync(new URL(path, deploy), 'utf8'), { merge: true }) as {
      services: Record<string, Service>;
    };
    return Object.entries(stack.services).map(([name, service]) => ({
      name: `${path}: ${name}`,
      ...service,
    }));
  });

describe('the shipped stacks', () => {
  it('publish no port to everyone', () => {
    expect(services.length).to.be.at.least(7);
    const open = services.filter(
      (service) => service.ports && !service.deploy?.labels?.['enxame.ports.allow'],
    );
    expect(open.map(({ name }) => name)).to.deep.equal([]);
  });

  it('read passwords from secrets, and leave no image with its default login', () => {
    const settings = services.flatMap(({ environment = {} }) => Object.entries(environment));
    const passwords = settings.filter(([name]) => /PASSWORD/.test(name)).map(([, value]) => value);
    expect(passwords.filter((value) => !value.startsWith('/run/secrets/'))).to.deep.equal([]);
    for (const { name, image = '', environment = {} } of services)
      if (/^(grafana|postgres)/.test(image))
        expect(Object.keys(environment).join(), name).to.contain('PASSWORD');
  });
});
