/** Keeps a dialog from acting on a plan that became outdated while the dialog was open. */
interface Plan {
  warnings: readonly string[];
  differences?: readonly object[];
  /** What else must be the same as in the review. */
  reviewed?: unknown;
}

interface Dialog {
  title: string;
}

type Checked<D> = D & { run(value?: string): Promise<string | Checked<D>> };

/**
 * On confirmation, reads the plan again. If it has other differences, or a warning that the user has not seen, asks again
 * instead of acting.
 */
export async function withCurrentPlan<P extends Plan, D extends Dialog>(steps: {
  read(): Promise<P>;
  show(plan: P): D;
  /** `value` is what the user has entered in the dialog. */
  act(current: P, value: string): Promise<string>;
}): Promise<Checked<D>> {
  const dialogOf = (shown: P, prefix: string): Checked<D> => {
    const dialog = steps.show(shown);
    const run = async (value = ''): Promise<string | Checked<D>> => {
      const current = await steps.read();
      const wasSeen =
        current.warnings.every((warning) => shown.warnings.includes(warning)) &&
        JSON.stringify([current.differences, current.reviewed]) ===
          JSON.stringify([shown.differences, shown.reviewed]);
      return wasSeen ? steps.act(current, value) : dialogOf(current, 'The plan has changed. ');
    };
    return { ...dialog, title: prefix + dialog.title, run };
  };
  return dialogOf(await steps.read(), '');
}
