import { Type } from 'class-transformer';
import { IsArray, IsInt, IsObject, IsOptional, IsString, ValidateNested } from 'class-validator';
import { expect } from 'chai';
import { OptionalTexts, validateBody } from './validation.js';

class Port {
  @IsOptional()
  @IsInt()
  TargetPort?: number;
}

class Spec {
  @IsString()
  Name!: string;

  @IsOptional()
  @IsArray()
  @ValidateNested({ each: true })
  @Type(() => Port)
  Ports?: Port[];

  @IsOptional()
  @IsObject()
  Labels?: Record<string, string>;
}

describe('validateBody', () => {
  it('drops unknown fields at every depth and keeps what is declared', () => {
    const body = { Name: 'web', Extra: 1, Ports: [{ TargetPort: 80, Other: 'x' }] };
    expect(JSON.parse(JSON.stringify(validateBody(Spec, body)))).to.deep.equal({
      Name: 'web',
      Ports: [{ TargetPort: 80 }],
    });
  });

  it('matches field names in any case, as Go does, but leaves map keys alone', () => {
    const body = {
      name: 'web',
      pORTS: [{ targetport: 80 }, { TargetPort: 81, targetPort: 82 }],
      LABELS: { targetport: 'x' },
      constructor: { name: 'y' },
    };
    expect(JSON.parse(JSON.stringify(validateBody(Spec, body)))).to.deep.equal({
      Name: 'web',
      Ports: [{ TargetPort: 80 }, { TargetPort: 81 }],
      Labels: { targetport: 'x' },
    });
    expect(() => validateBody(Spec, { name: 1 })).to.throw('invalid Name: must be a string');
  });

  it('reads null as Go does: as unset, or as an empty value in a list or string map', () => {
    class Body {
      @IsOptional() @IsString() Name?: string;
      @IsOptional() @IsArray() @IsString({ each: true }) Env?: string[];
      @IsOptional() @IsArray() @IsInt({ each: true }) Size?: number[];
      @IsOptional() @IsArray() @ValidateNested({ each: true }) @Type(() => Port) Ports?: Port[];
      @OptionalTexts() Options?: Record<string, string>;
      @IsOptional() @IsObject() Volumes?: Record<string, object | null>;
    }
    const body = {
      Name: null,
      Env: ['A=1', null],
      Size: [null, 2],
      Ports: [null, { TargetPort: null }],
      Options: { a: null, b: 'c' },
      Volumes: { '/data': null },
    };
    expect(JSON.parse(JSON.stringify(validateBody(Body, body)))).to.deep.equal({
      Env: ['A=1', ''],
      Size: [0, 2],
      Ports: [{}, {}],
      Options: { a: '', b: 'c' },
      Volumes: { '/data': null },
    });
  });

  let deep: unknown = {};
  for (let depth = 0; depth < 100_000; depth++) deep = [deep];
  const bad: [string, unknown, string][] = [
    ['a list', [], 'the request body must be a JSON object'],
    ['nothing', undefined, 'the request body must be a JSON object'],
    ['a wrong type', { Name: 1 }, 'invalid Name: must be a string'],
    [
      'a wrong type deep inside',
      { Name: 'web', Ports: [{ TargetPort: 1 }, { TargetPort: 'x' }] },
      'invalid Ports[1].TargetPort: must be an integer number',
    ],
    ['an object for a list', { Name: 'web', Ports: { a: 1 } }, 'invalid Ports: must be an array'],
    ['endless nesting', { Name: 'web', Ports: deep }, 'nested deeper than 32 levels'],
  ];
  for (const [what, body, message] of bad) {
    it(`refuses ${what}`, () => expect(() => validateBody(Spec, body)).to.throw(message));
  }

  it('accepts a map with 100,000 keys unchanged, without quadratic time', () => {
    const Labels = Object.fromEntries(Array.from({ length: 100_000 }, (_, i) => [`label-${i}`, 'x']));
    const before = process.cpuUsage().user;
    const spec = validateBody(Spec, { name: 'web', labels: Labels, Ports: [{ TargetPort: 80 }] });
    // Comparing each key with all others took half a minute.
    expect((process.cpuUsage().user - before) / 1_000).to.be.lessThan(3_000);
    expect(spec).to.deep.equal(
      Object.assign(new Spec(), { Name: 'web', Labels, Ports: [{ TargetPort: 80 }] }),
    );
  });

  it('does not let a body reach the prototype', () => {
    const body: unknown = JSON.parse('{"Name":"web","__proto__":{"polluted":true}}');
    validateBody(Spec, body);
    expect(({} as Record<string, unknown>)['polluted']).to.equal(undefined);
  });
});
