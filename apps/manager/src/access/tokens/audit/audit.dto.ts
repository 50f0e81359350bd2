import { PageDto, PageQueryDto } from '../../../api/routing/page.js';
import { Field, roles, type Role } from '../../../api/routing/index.js';

export class AuditQueryDto extends PageQueryDto {
  @Field('string', { optional: true, description: 'Return only requests made with the named token' })
  token?: string;
}

export class AuditEntryDto {
  @Field('string') id!: string;
  @Field('string', { description: 'When the request arrived, in RFC 3339 format' }) time!: string;
  @Field('string', {
    optional: true,
    description: "The token's name. Omitted for requests on a node's local socket",
  })
  token?: string;
  @Field('string', { values: roles }) role!: Role;
  @Field('string', { optional: true, description: "The client's IP address" }) address?: string;
  @Field('string', { description: 'The manager that served the request' }) manager!: string;
  @Field('string') method!: string;
  @Field('string') path!: string;
  @Field('string', {
    optional: true,
    description: 'The object that the request applied to, such as "service shop_web"',
  })
  object?: string;
  @Field('integer', { description: 'The HTTP status, or 0 if the client disconnected before the response' })
  status!: number;
  @Field('string', { optional: true, description: 'Why permission was denied' }) refusal?: string;
}

export class AuditPageDto extends PageDto {
  @Field([AuditEntryDto]) items!: AuditEntryDto[];
}
