import { Matches, MaxLength } from 'class-validator';
import { Field } from '../api/routing/index.js';

export class GatewayCaDto {
  @Field('string', { description: "The gateway CA's certificate, in PEM format" }) certificate!: string;
}

export class SetAcmeDto {
  // lego uses the address as a file name.
  @Matches(/^[\w%+][\w%+.'-]{0,63}@[A-Za-z0-9-][A-Za-z0-9.-]{0,180}$/, {
    message: 'must be one email address, such as ops@example.com',
  })
  @Field('string', { description: 'The contact address for the ACME account' })
  email!: string;
  @MaxLength(1_000)
  @Field('string', {
    optional: true,
    description: "The URL of the CA's ACME directory. Defaults to Let's Encrypt",
  })
  directory?: string;
  @MaxLength(1_000_000)
  @Field('string', {
    optional: true,
    description: 'PEM certificates to trust when connecting to the ACME directory',
  })
  ca?: string;
  @Field('string', {
    optional: true,
    description: "The DNS server used to check host names, as IP[:PORT]. Defaults to the leader's DNS server",
  })
  resolver?: string;
  @Matches(/^[a-z0-9][a-z0-9-]{0,39}$/, {
    message: 'must be the code of a provider from "lego dnshelp", such as cloudflare',
  })
  @Field('string', {
    optional: true,
    description:
      'The DNS provider for DNS-01 challenges, as a code from `lego dnshelp`, such as `cloudflare`',
  })
  dnsProvider?: string;
  @Field('labels', {
    optional: true,
    description: "The DNS provider's environment variables. They cannot be read back",
  })
  dnsCredentials?: Record<string, string>;
}

export class AcmeDto {
  @Field('boolean') enabled!: boolean;
  @Field('string', { optional: true }) email?: string;
  @Field('string', { optional: true }) directory?: string;
  @Field('string', { optional: true }) resolver?: string;
  @Field('string', { optional: true }) dnsProvider?: string;
}

export class UpdatedAcmeDto extends AcmeDto {
  @Field('string', {
    optional: true,
    description: 'The URL of the terms of service that the account has accepted',
  })
  termsOfService?: string;
  @Field(['string']) warnings!: string[];
}
