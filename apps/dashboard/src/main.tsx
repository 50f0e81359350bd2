import { render } from 'preact';
import { startSession } from './api/session.js';
import { App } from './shell/app.js';

void startSession();
// A login link pasted into an open tab changes only the fragment.
addEventListener('hashchange', () => location.hash.startsWith('#login=') && location.reload());
render(<App />, document.body);
