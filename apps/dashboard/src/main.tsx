import { render } from 'preact';
import { startSession } from './api/session.js';
import { App } from './shell/app.js';

void startSession();
// Reload when a login link is pasted into an open tab, because that changes only the fragment.
addEventListener('hashchange', () => location.hash.startsWith('#login=') && location.reload());
render(<App />, document.body);
