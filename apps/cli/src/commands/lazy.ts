type Actions<Module> = {
  [Name in keyof Module]: Module[Name] extends (...args: infer Arguments) => infer Result
    ? (...args: Arguments) => Promise<Awaited<Result>>
    : never;
};

/**
 * Returns proxies for a module's functions that load the module when called, so that a command does not load the code
 * of all the others.
 */
export function lazy<Module>(load: () => Promise<Module>): Actions<Module> {
  return new Proxy({} as Actions<Module>, {
    get:
      (_target, name) =>
      async (...args: unknown[]) =>
        ((await load())[name as keyof Module] as (...values: unknown[]) => unknown)(...args),
  });
}
