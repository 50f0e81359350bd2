import { serviceLabels, settingsOf, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import { dependenciesOf } from '../dependencies/label.js';
import { scaleSettingsOf } from './settings.js';

function specOf(labels: Record<string, string>): ServiceSpec {
  return {
    Name: 'web',
    Labels: { 'enxame.scale': '1..5', ...labels },
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: {},
  };
}

const pieces = [
  'http://',
  'localhost',
  'db',
  ':',
  '/',
  '@',
  '..',
  '.',
  ',',
  '0',
  '8080',
  '%',
  's',
  'healthy',
  ' ',
  '\r\n',
  '-',
  'é',
];
const texts = fc.array(fc.constantFrom(...pieces), { maxLength: 6 }).map((parts) => parts.join(''));

describe('the labels of autoscaling and start order', () => {
  it('accept a URL as people write it', () => {
    const urlOf = (text: string) => scaleSettingsOf(specOf({ 'enxame.scale.url': text }))?.url;
    for (const text of [
      ':80/q?a=1',
      '80/q?a=1',
      'localhost:80/q?a=1',
      'http://:80/q?a=1',
      ' http://localhost/q?a=1 ',
    ])
      expect(urlOf(text), text).to.deep.equal({ port: 80, path: '/q?a=1' });
  });

  it('give usable settings for any text, or an error that names the label', () => {
    const names = fc.constantFrom(...Object.values(serviceLabels.scale).map(({ name }) => name));
    const property = fc.property(names, texts, (name, text) => {
      const { error } = settingsOf(specOf({ [name]: text })).scale;
      if (error !== undefined) return error.startsWith(`invalid label ${name}=`);
      const { range, targets, url, idleMs } = scaleSettingsOf(specOf({ [name]: text }))!;
      const amounts = [
        range.max - range.min + 1,
        idleMs,
        ...Object.values(targets).filter((each) => each !== undefined),
      ];
      return amounts.every((amount) => amount > 0 && amount < Infinity) && /^\/\S*$/.test(url?.path ?? '/');
    });
    fc.assert(property, { seed: 1, numRuns: 2_000 });
  });

  it('read dependencies the same after writing them out', () => {
    const parseDependencies = (text: string) => dependenciesOf(specOf({ 'enxame.depends-on': text }));
    const property = fc.property(texts, (text) => {
      const parsed = parseDependencies(text);
      expect(
        parseDependencies(parsed.map(({ name, condition }) => `${name}:${condition}`).join()),
      ).to.deep.equal(parsed);
    });
    fc.assert(property, { seed: 1, numRuns: 2_000 });
  });
});
