/** Commands for alerts and for the cluster's history. */
import { parseDurationMs } from '#libs/model';
import { InvalidArgumentError, Option } from 'commander';
import { repeated, wholeNumber, type CliCommand } from './command.js';
import { parseDuration } from './duration.js';
import { lazy } from './lazy.js';
import { parseSince } from './since.js';

const { addDestination, listAlerts, muteAlerts, removeDestination, testDestinations } = lazy(
  () => import('../alerts/alerts.js'),
);
const { showEvents } = lazy(() => import('../events/events.js'));

/** Returns a parser that converts a duration between 0 and `days` days into seconds. */
const upToDays =
  (days: number) =>
  (text: string): number => {
    const seconds = parseDurationMs(text) === 0 ? 0 : parseDuration(text);
    if (seconds > days * 86_400) throw new InvalidArgumentError(`It must be at most ${days}d.`);
    return seconds;
  };

export function addAlertCommands(program: CliCommand): void {
  program
    .command('events')
    .description('Show what happened in the cluster, up to 30 days back')
    .argument('[service]', 'Service or stack, even a removed one')
    .option(
      '--since <time>',
      'A duration such as 12h, or a time such as 2026-03-01T03:00 (default: 24h)',
      parseSince,
    )
    .option('--until <time>', 'The end of the range (default: now)', parseSince)
    .option('--problems', 'Show only failures, problems and their resolution', false)
    .option('--last <number>', 'Number of events to show, at most 5000', wholeNumber, 500)
    .option('--json', 'Print JSON', false)
    .example('enxame events --since 12h shop_web')
    .action(showEvents);

  const alert = program
    .command('alert')
    .description('Send problems to a webhook, a chat, a phone or a mailbox');

  alert
    .command('add')
    .description('Add a destination. To keep a URL out of the shell history, pass - and send it on stdin')
    .argument('<name>', 'A name for the destination')
    .option('--webhook <url>', 'Post signed JSON to this URL')
    .option('--slack <url>', 'Slack incoming webhook')
    .option('--discord <url>', 'Discord webhook')
    .option('--teams <url>', 'Microsoft Teams workflow webhook')
    .option('--telegram <url>', 'Telegram bot, as https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID')
    .option('--mattermost <url>', 'Mattermost incoming webhook')
    .option('--ntfy <url>', 'ntfy topic, such as https://ntfy.sh/TOPIC')
    .option('--email <address>', 'Send mail to this address. Needs --smtp')
    .option('--smtp <url>', 'Mail server, as smtp://USER:PASSWORD@HOST:PORT or smtps://...')
    .option('--from <address>', 'Sender of the mail (default: the SMTP user, or else the recipient)')
    .option('--heartbeat <url>', 'Request this URL every minute, so that a monitor notices a dead cluster')
    .option('--stack <name>', 'Send only what affects this stack. Can be repeated', repeated)
    .option('--after <duration>', 'How long a problem must last (default: 1m)', upToDays(1))
    .option('--with-logs', "Quote a failed task's last log line, which the destination's provider then sees")
    .option('--json', 'Print JSON', false)
    .example('enxame alert add ops --webhook https://example.com/alerts')
    .example('enxame alert add shop --email ops@example.com --smtp smtp://mail.example.com --stack shop')
    .action(addDestination);

  alert
    .command('test')
    .description('Send a test message. Exits 1 if it is not delivered')
    .argument('[name]', 'Destination (default: all)')
    .option('--json', 'Print JSON', false)
    .example('enxame alert test ops')
    .action(testDestinations);

  alert
    .command('ls')
    .description('List destinations, open alerts and mutes')
    .option('--json', 'Print JSON', false)
    .example('enxame alert ls')
    .action(listAlerts);

  alert
    .command('rm')
    .description('Remove a destination')
    .argument('<name>', 'Destination')
    .option('--json', 'Print JSON', false)
    .example('enxame alert rm ops')
    .action(removeDestination);

  alert
    .command('mute')
    .description('Hold back alerts for a while. Problems that remain are sent afterwards')
    .argument(
      '[target]',
      "Service, stack, node or destination, as NAME or KIND:NAME, or an open alert's key (default: everything)",
    )
    .option('--for <duration>', 'How long (default: 1h)', upToDays(30))
    .addOption(new Option('--off', 'End the mute').conflicts('for'))
    .option('--json', 'Print JSON', false)
    .example('enxame alert mute shop_db --for 2h')
    .example('enxame alert mute destination:ops')
    .action(muteAlerts);
}
