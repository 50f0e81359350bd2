import { ArrayMaxSize, ArrayMinSize, Matches, MaxLength } from 'class-validator';
import { Field } from '../../api/routing/index.js';
import { destinationKinds, muteKinds, type MuteKind, type DestinationKind } from './alert-tables.js';

const namePattern = /^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}$/;
const nameRule = 'must be 1 to 63 letters, digits or "_.-" and start with a letter or digit';

export class AddAlertDestinationDto {
  @Matches(namePattern, { message: nameRule }) @Field('string') name!: string;
  @Field('string', { values: destinationKinds }) kind!: DestinationKind;
  @MaxLength(2_000)
  @Field('string', { description: 'For mail, the SMTP server. It cannot be retrieved later' })
  url!: string;
  @MaxLength(254) @Field('string', { optional: true, description: 'The recipient of mail' }) to?: string;
  @MaxLength(254) @Field('string', { optional: true, description: 'The sender of mail' }) from?: string;
  @ArrayMinSize(1)
  @ArrayMaxSize(100)
  @Matches(namePattern, { each: true, message: nameRule })
  @Field(['string'], { optional: true, description: 'Send only what affects these stacks' })
  stacks?: string[];
  @Field('integer', {
    optional: true,
    min: 0,
    max: 86_400,
    description: 'How long a problem must last. The default is 60',
  })
  afterSeconds?: number;
  @Field('boolean', {
    optional: true,
    description: "Quote a task's last log line and its health check's output",
  })
  withLogs?: boolean;
}

export class AddedAlertDestinationDto {
  @Field('string') name!: string;
  @Field('string', {
    optional: true,
    description: "A webhook's signing secret. It cannot be retrieved later",
  })
  secret?: string;
  @Field(['string']) warnings!: string[];
}

export class AlertDestinationDto {
  @Field('string') name!: string;
  @Field('string', { values: destinationKinds }) kind!: DestinationKind;
  @Field('string', {
    optional: true,
    description: "The URL's host or the recipient of mail. Only for admins",
  })
  target?: string;
  @Field(['string'], { optional: true }) stacks?: string[];
  @Field('integer') afterSeconds!: number;
  @Field('boolean', { optional: true }) withLogs?: boolean;
  @Field('integer', { description: 'The number of messages that are not delivered yet' }) waiting!: number;
  @Field('string', { optional: true, description: 'Why the last delivery failed' }) failure?: string;
}

export class AlertDto {
  @Field('string', { description: 'The key of the problem' }) key!: string;
  @Field('string') message!: string;
  @Field('string', { description: 'RFC 3339' }) since!: string;
  @Field('string', { optional: true }) service?: string;
  @Field(['string'], { description: 'The destinations that it was delivered to' }) sentTo!: string[];
  @Field('string', { optional: true, description: 'RFC 3339' }) mutedUntil?: string;
}

export class AlertMuteDto {
  @Field('string', { optional: true, description: 'Omitted if all alerts are muted' }) target?: string;
  @Field('string', {
    optional: true,
    values: muteKinds,
    description: "Omitted for an alert's key, and for a name that covers every kind",
  })
  kind?: MuteKind;
  @Field('string', { optional: true, description: 'The message of the open alert that is muted' })
  problem?: string;
  @Field('string', { description: 'RFC 3339' }) until!: string;
  @Field('string') author!: string;
}

export class AlertListDto {
  @Field([AlertDto]) alerts!: AlertDto[];
  @Field([AlertDestinationDto], { description: 'Empty for tokens that are limited to stacks' })
  destinations!: AlertDestinationDto[];
  @Field([AlertMuteDto], { description: 'Empty for tokens that are limited to stacks' })
  mutes!: AlertMuteDto[];
}

export class MuteTargetDto {
  @Field('string', {
    optional: true,
    description:
      "A service, stack, node or destination, as NAME or KIND:NAME, or an open alert's key. The default is all alerts",
  })
  target?: string;
}

export class MuteAlertsDto extends MuteTargetDto {
  @Field('integer', { min: 0, max: 30 * 86_400, description: '0 ends the mute' }) seconds!: number;
}

export class AlertTestDto {
  @Field('boolean', { description: 'The server accepted the message' }) delivered!: boolean;
  @Field('string', { values: ['passed', 'failed', 'not-tested'] })
  result!: 'passed' | 'failed' | 'not-tested';
  @Field('string', { optional: true, description: 'What the test could not show' }) note?: string;
  @Field('string', { optional: true }) error?: string;
}

export class QuorumMessageDto {
  @Field('string') destinationId!: string;
  @Field('boolean', { description: 'It said that the quorum is back' }) isResolved!: boolean;
  @Field('integer', { description: 'Milliseconds since 1970' }) atMs!: number;
}

export class QuorumAlertsDto {
  @Field('boolean', { description: 'This manager has no quorum, or has yet to report that it is back' })
  isReporting!: boolean;
  @Field([QuorumMessageDto], { description: 'The last messages that it knows of' }) sent!: QuorumMessageDto[];
}
