import type { ClusterView, Service } from '#libs/model';
import { expect } from 'chai';
import { isWorker } from './takes-requests.js';

describe('a worker', () => {
  it('is a service that no other depends on, which takes one scan of the services to find out', () => {
    const serviceOf = (Name: string, Labels = {}) =>
      ({ id: Name, spec: { Name, Labels, TaskTemplate: {} } }) as Service;
    const services = [serviceOf('db'), serviceOf('mail', { 'enxame.depends-on': 'db' }), serviceOf('report')];
    let scans = 0;
    const all = (): Service[] => {
      scans++;
      return services;
    };
    const view = {
      services: { all },
      serviceByName: (name: string) => services.find(({ id }) => id === name),
    } as unknown as ClusterView;
    expect(services.map((service) => isWorker(view, service))).to.deep.equal([false, true, true]);
    expect(scans).to.equal(1);
  });
});
