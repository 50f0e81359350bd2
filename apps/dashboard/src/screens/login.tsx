import { useEffect, useState } from 'preact/hooks';
import { api, logIn } from '../api/session.js';
import { Logo } from '../components/icons.js';
import { Dialogs } from '../components/dialog.js';
import { Command } from '../components/parts.js';
import { sentence } from '../format.js';

export function LoginScreen({ reason }: { reason?: string }) {
  const [token, setToken] = useState('');
  const [error, setError] = useState(reason);
  const [host, setHost] = useState<string>();
  useEffect(
    () =>
      void api.json<{ host?: string }>('GET', '/login/info').then(
        (info) => setHost(info.host),
        () => undefined,
      ),
    [],
  );
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    logIn({ token }).catch(({ message }: Error) => setError(message));
  };
  return (
    <main class="login">
      <Logo />
      <h1>Log in to Enxame</h1>
      <form class="card" onSubmit={submit}>
        {error && (
          <p class="form-error" role="alert">
            {sentence(error)}.
          </p>
        )}
        {host && (
          <>
            <a class="button primary" href={`https://${host}/login/dashboard`}>
              Sign in
            </a>
            <p class="or">or</p>
          </>
        )}
        <p>Run this on a manager, and open the link that it prints:</p>
        <Command text="enxame dashboard" />
        <p class="or">or</p>
        <label class="field">
          Paste an API token
          <input
            type="password"
            required
            autocomplete="off"
            maxLength={500}
            placeholder="ENXTKN-1-…"
            value={token}
            onInput={({ currentTarget }) => setToken(currentTarget.value)}
          />
        </label>
        <button type="submit" class={`button ${host ? '' : 'primary'}`}>
          Log in
        </button>
      </form>
      <Dialogs />
    </main>
  );
}
