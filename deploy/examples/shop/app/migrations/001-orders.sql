create table orders (
  id serial primary key,
  created_at timestamptz not null default now(),
  shipped_at timestamptz
);
