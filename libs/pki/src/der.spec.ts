import { EnxameError } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import { checkCertificateRequest, createCertificateRequest, pemOf } from './certificate-request.js';
import { der, derTime, elementsOf, tags } from './der.js';

describe('DER', () => {
  it('reads back what it writes, with every length encoding', () => {
    const lengths = fc.oneof(fc.nat(300), fc.constantFrom(127, 128, 255, 256, 0xffff));
    fc.assert(
      fc.property(fc.array(lengths, { maxLength: 4 }), (sizes) => {
        const contents = sizes.map((size, place) => Buffer.alloc(size, place));
        const written = contents.map((content) => der(tags.octetString, content));
        const read = elementsOf(Buffer.concat(written));
        expect(read.map(({ content }) => content.toString('hex'))).to.deep.equal(
          contents.map((content) => content.toString('hex')),
        );
      }),
      { seed: 1, numRuns: 200 },
    );
  });

  it('either parses arbitrary bytes or throws an error', () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
        try {
          const raw = elementsOf(Buffer.from(bytes)).map((element) => element.raw);
          expect(Buffer.concat(raw).equals(bytes)).to.equal(true);
        } catch (error) {
          expect(error).to.be.instanceOf(Error).and.not.to.have.property('actual');
        }
      }),
      { seed: 1, numRuns: 2000 },
    );
  });

  it('writes years with two digits until 2049', () => {
    const [before, after] = [Date.UTC(2049, 11, 31, 23, 59, 59), Date.UTC(2050, 0, 1)].map(derTime);
    expect(before?.toString('latin1')).to.equal('\x17\x0d491231235959Z');
    expect(after?.toString('latin1')).to.equal('\x18\x0f20500101000000Z');
  });
});

describe('a request for a certificate', () => {
  it('is refused if any byte is changed or missing, without crashing the parser', async () => {
    const { requestPem } = await createCertificateRequest();
    const request = Buffer.from(requestPem.replace(/-----[^-]+-----/g, ''), 'base64');
    const damaged = Array.from(request, (byte, at) => {
      const changed = Buffer.from(request);
      changed[at] = byte ^ (1 << (at % 8));
      return [changed, request.subarray(0, at)];
    }).flat();
    for (const bytes of damaged) {
      const error = await checkCertificateRequest(pemOf('CERTIFICATE REQUEST', bytes)).then(
        () => undefined,
        (reason: unknown) => reason,
      );
      expect(error, bytes.toString('hex'))
        .to.be.instanceOf(EnxameError)
        .with.property('code', 'invalid-argument');
    }
  });
});
