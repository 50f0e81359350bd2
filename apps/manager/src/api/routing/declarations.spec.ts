import 'reflect-metadata';
import { Controller, Get, Module, Query, type Type } from '@nestjs/common';
import { expect } from 'chai';
import { routesOf } from './declarations.js';
import { Field, Operation, parseQuery, Permission } from './index.js';

function moduleWith(path: string, ...decorators: MethodDecorator[]): Type {
  @Controller()
  class ExampleController {
    @Get(path)
    list(@Query('limit') _limit: string): void {}
  }
  const descriptor = Object.getOwnPropertyDescriptor(ExampleController.prototype, 'list')!;
  for (const decorate of decorators) decorate(ExampleController.prototype, 'list', descriptor);
  @Module({ controllers: [ExampleController] })
  class FeatureModule {}
  @Module({ imports: [FeatureModule] })
  class RootModule {}
  return RootModule;
}

describe('route declarations', () => {
  const mistakes: [Type, string][] = [
    [moduleWith('things'), 'GET /things (ExampleController.list) has no @Permission()'],
    [moduleWith('_enxame/things', Permission('admin')), "must have @Permission('local')"],
    [moduleWith('enxame/v1/things', Permission('viewer')), 'has no @Operation()'],
    [
      moduleWith('enxame/v1/things', Permission('viewer'), Operation({ summary: '' })),
      'not a class with @Field()',
    ],
  ];
  for (const [module, message] of mistakes)
    it(`stop the start-up with: ${message}`, () => expect(() => routesOf(module)).to.throw(message));

  it('convert and validate a query', () => {
    class QueryDto {
      @Field('integer', { optional: true, min: 1 }) limit?: number;
      @Field('boolean', { optional: true }) all?: boolean;
      @Field(['string'], { optional: true }) label?: string[];
    }
    const parse = (text: string): object => ({ ...parseQuery(QueryDto, new URLSearchParams(text)) });
    expect(parse('limit=3&all=1&label=a&label=b&other=1')).to.deep.equal({
      limit: 3,
      all: true,
      label: ['a', 'b'],
    });
    expect(() => parse('limit=many')).to.throw('invalid limit: must be an integer');
    expect(() => parse('limit=0')).to.throw('invalid limit: must not be less than 1');
  });
});
