/** Line icons on a grid of 24. They are decoration: the text next to them, or a label, carries the meaning. */
const circle = 'M21 12a9 9 0 1 1-18 0 9 9 0 0 1 18 0';
const paths = {
  overview: 'M4 4h6v8H4zM14 4h6v4h-6zM14 12h6v8h-6zM4 16h6v4H4z',
  service: 'm12 3 9 4.5-9 4.5-9-4.5zM3 12l9 4.5 9-4.5M3 16.5l9 4.5 9-4.5',
  task: 'm12 3 8 4.5v9L12 21l-8-4.5v-9z',
  node: 'M4 4h16v7H4zM4 13h16v7H4zM8 7.5h.01M8 16.5h.01',
  route: `${circle}M3 12h18M12 3c5 5 5 13 0 18-5-5-5-13 0-18`,
  clock: `${circle}M12 7v5l3 2`,
  activity: 'M3 12h4l3-8 4 16 3-8h4',
  search: 'M18 11a7 7 0 1 1-14 0 7 7 0 0 1 14 0M16 16l5 5',
  alert: 'M12 4 2.5 20h19zM12 10v4M12 17h.01',
  plus: 'M12 5v14M5 12h14',
  edit: 'M4 20h4L19 9l-4-4L4 16zM13 7l4 4',
  upload: 'M12 16V5M7 10l5-5 5 5M5 20h14',
  mute: 'M4 17h16l-2-3v-4a6 6 0 0 0-12 0v4zM10 21h4M3 3l18 18',
  check: 'm5 12.5 4.5 4.5L19 7.5',
  info: `${circle}M12 11v5M12 8h.01`,
  copy: 'M9 9h11v11H9zM5 15H4V4h11v1',
  scale: 'm8 9 4-4 4 4M8 15l4 4 4-4',
  restart: 'M20 12a8 8 0 1 1-2.6-5.9L20 8.5M20 3.5v5h-5',
  undo: 'M9 14 4 9l5-5M4 9h10a5.5 5.5 0 0 1 0 11h-3',
  logs: 'M4 6h16M4 10h10M4 14h16M4 18h10',
  shell: 'm5 7 5 5-5 5M13 18h6',
  image: 'm12 3 8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9',
  play: 'M7 4.5v15L19 12z',
  pause: 'M8 5v14M16 5v14',
  volume: 'M20 6c0 4-16 4-16 0s16-4 16 0v12c0 4-16 4-16 0V6M4 12c0 4 16 4 16 0',
  bell: 'M4 17h16l-2-3v-4a6 6 0 0 0-12 0v4zM10 21h4',
  stop: 'M6 6l12 12M18 6 6 18',
  drain: 'M12 4v11M7 10l5 5 5-5M5 20h14',
  tag: 'M3 3h8l10 10-8 8L3 11zM7.5 7.5h.01',
  lock: 'M5 11h14v9H5zM8 11V8a4 4 0 0 1 8 0v3',
  user: 'M16 8a4 4 0 1 1-8 0 4 4 0 0 1 8 0M4.5 20.5c1-7 14-7 15 0',
  arrow: 'M5 12h14M13 6l6 6-6 6',
  sun: 'M16 12a4 4 0 1 1-8 0 4 4 0 0 1 8 0M12 2v2M12 20v2M2 12h2M20 12h2M5 5l1.5 1.5M17.5 17.5 19 19M5 19l1.5-1.5M17.5 6.5 19 5',
  moon: 'M20 14.5A8.5 8.5 0 1 1 9.5 4 7 7 0 0 0 20 14.5',
  exit: 'M10 4H5v16h5M10 12h10M16 8l4 4-4 4',
};

export type IconName = keyof typeof paths;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}

export function Logo() {
  return <img class="logo" alt="" src={document.querySelector<HTMLLinkElement>('link[rel=icon]')?.href} />;
}
