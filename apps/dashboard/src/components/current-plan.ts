/** Keeps a dialog from acting on a plan that became outdated while the dialog was open. */
interface Plan {
  warnings: readonly string[];
}

interface Dialog {
  title: string;
}

type Checked<D> = D & { run(): Promise<string | Checked<D>> };

/** On confirmation, reads the plan again. If it has a warning that the user has not seen, asks again instead of acting. */
export async function withCurrentPlan<P extends Plan, D extends Dialog>(steps: {
  read(): Promise<P>;
  show(plan: P): D;
  act(): Promise<string>;
}): Promise<Checked<D>> {
  const dialogOf = (shown: P, prefix: string): Checked<D> => {
    const dialog = steps.show(shown);
    const run = async (): Promise<string | Checked<D>> => {
      const current = await steps.read();
      const wasSeen = current.warnings.every((warning) => shown.warnings.includes(warning));
      return wasSeen ? steps.act() : dialogOf(current, 'The plan has changed. ');
    };
    return { ...dialog, title: prefix + dialog.title, run };
  };
  return dialogOf(await steps.read(), '');
}
