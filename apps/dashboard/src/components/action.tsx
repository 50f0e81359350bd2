/** A button that needs a role. When it cannot be used it stays focusable, and says why on hover, focus or click. */
import { connectionState } from '../api/connection.js';
import { refusalFor, type Role } from '../api/session.js';
import { notify } from './dialog.js';
import { Icon, type IconName } from './icons.js';

interface ActionProps {
  label: string;
  icon: IconName;
  needs: Role;
  /** The function to call, or the URL to open. */
  run: (() => void) | string;
  /** Disables the button for a reason other than the role. */
  refusal?: string | false;
  /** In a table: only the icon is shown, and screen readers hear the label and this name. */
  rowName?: string;
  isPrimary?: boolean;
}

export function Action({ label, icon, needs, run, refusal, rowName, isPrimary }: ActionProps) {
  const isOffline = typeof run !== 'string' && connectionState.value !== 'live';
  const reason =
    refusalFor(needs) ?? (refusal || (isOffline ? 'There is no connection to the cluster.' : undefined));
  const shared = {
    class: `button ${rowName ? 'quiet' : isPrimary ? 'primary' : ''}`,
    title: reason ?? (rowName && label),
    'aria-label': rowName && `${label}: ${rowName}`,
  };
  const content = (
    <>
      <Icon name={icon} />
      {!rowName && label}
    </>
  );
  if (reason !== undefined)
    return (
      <button type="button" {...shared} aria-disabled onClick={() => notify(reason, true)}>
        {content}
      </button>
    );
  return typeof run === 'string' ? (
    <a {...shared} href={run}>
      {content}
    </a>
  ) : (
    <button type="button" {...shared} onClick={run}>
      {content}
    </button>
  );
}

export const LogsAction = ({ to, rowName }: { to: string; rowName?: string }) => (
  <Action label="Logs" icon="logs" needs="operator" run={to} rowName={rowName} />
);
