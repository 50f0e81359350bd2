import { expect } from 'chai';
import fc from 'fast-check';
import { settingsOf } from './settings.js';

describe('the labels of a check', () => {
  const read = (text: string, status?: string) =>
    settingsOf({
      Labels: { 'enxame.check': text, ...(status !== undefined && { 'enxame.check.status': status }) },
    }).check;

  it('name a path, and maybe a port and statuses', () => {
    expect(read('/ready')).to.deep.equal({ target: { path: '/ready' }, statuses: [{ min: 200, max: 399 }] });
    expect(read(':8000/a b?c=é%20#', '204, 400-404')).to.deep.equal({
      target: { port: 8000, path: '/a%20b?c=%C3%A9%20%23' },
      statuses: [
        { min: 204, max: 204 },
        { min: 400, max: 404 },
      ],
    });
    expect(read('None')).to.include({ target: undefined }).and.not.have.property('error');
  });

  it('refuse anything else', () => {
    for (const text of [
      '',
      'ready',
      ':8000',
      ':0/',
      ':70000/',
      'http://a.test/',
      '/a\r\nb: c',
      '/'.repeat(1_025),
    ])
      expect(read(text).error, text).to.include('invalid label enxame.check=');
    for (const status of ['', '100', '600', '399-200', '2xx', '200-'])
      expect(read('/', status).error, status).to.include('invalid label enxame.check.status=');
  });

  it('give a path that is safe in a request line, means what was written, and reads the same again', () => {
    const unit = fc.oneof(
      fc.constantFrom(...'/:?#% \t\r\n\0"\\é😀', '\ud800', '%2F'),
      fc.string({ maxLength: 2 }),
    );
    const property = fc.property(fc.string({ unit, maxLength: 8 }), (text) => {
      const written = `/${text}`.trim();
      const { target, error } = read(written);
      if (target === undefined) return void expect(error).to.include('control character');
      expect(target.path)
        .to.match(/^\/[!-~]*$/)
        .and.not.include('#');
      if (!written.includes('%')) expect(decodeURIComponent(target.path)).to.equal(written);
      expect(read(target.path).target).to.deep.equal(target);
    });
    fc.assert(property, { seed: 1, numRuns: 2_000 });
  });
});
