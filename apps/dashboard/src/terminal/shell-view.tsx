import { useEffect, useRef, useState } from 'preact/hooks';
import { openChannel } from '../api/connection.js';
import { api } from '../api/session.js';
import { Action } from '../components/action.js';
import { sentence } from '../format.js';

export function ShellView({ containerId }: { containerId: string }) {
  const host = useRef<HTMLDivElement>(null);
  const [attempt, setAttempt] = useState(0);
  const [message, ended] = useState('');
  useEffect(() => {
    ended('');
    const element = host.current!;
    const opened = import('./terminal.js').then(
      ({ openShell }) =>
        element.isConnected ? openShell({ element, containerId, api, openChannel, ended }) : undefined,
      () => ended('cannot load the terminal: reload the page'),
    );
    return () => void opened.then((close) => close?.());
  }, [containerId, attempt]);
  return (
    <div class="card logs">
      <div class="toolbar">
        <span class="muted" role="status">
          {sentence(message) || 'Shift+Tab leaves the terminal.'}
        </span>
        <Action label="New shell" icon="shell" needs="deployer" run={() => setAttempt(attempt + 1)} />
      </div>
      <div class="terminal-frame">
        <div ref={host} />
      </div>
    </div>
  );
}
