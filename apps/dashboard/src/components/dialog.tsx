/** Confirmation dialogs before an action, and short notifications after it. */
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { sentence } from '../format.js';
import { pathParts } from '../shell/router.js';
import { Icon } from './icons.js';

export interface Question {
  title: string;
  text: string;
  /** Inputs and details. The input named `value` is the first argument of `run`. */
  field?: ComponentChildren;
  /** The label of the confirm button. Without it, the dialog only shows information. */
  confirm?: string;
  /** The change has already been made, so the dialog offers "Close" instead of "Cancel". */
  isAfterChange?: boolean;
  isDestructive?: boolean;
  /** Resolves with the message to show, or with the next question. If it fails, the dialog stays open and shows why. */
  run?(value: string, valueOf: (name: string) => string): Promise<string | Question>;
}

const question = signal<Question | undefined>(undefined);
const message = signal<{ text: string; isFailure: boolean } | undefined>(undefined);
let messageTimer = 0;

export const ask = (asked: Question): void => void (question.value = asked);

export function notify(text: string, isFailure = false): void {
  message.value = { text, isFailure };
  clearTimeout(messageTimer);
  messageTimer = setTimeout(() => (message.value = undefined), isFailure ? 8_000 : 3_500);
}

export const notifyFailure = (error: Error): void => notify(sentence(error.message), true);

/** Opens a dialog that needs the server's plan first. If the server would refuse the action, this says why instead. */
export const askWhenPlanned = (asked: Promise<Question>): void => void asked.then(ask, notifyFailure);

interface TextFieldProps {
  label: string;
  name: string;
  hint?: string;
  placeholder?: string;
  defaultValue?: string;
  isOptional?: boolean;
}

export function TextField({ label, hint, isOptional, ...input }: TextFieldProps) {
  return (
    <label class="field">
      {label}
      <input {...input} required={!isOptional} spellcheck={false} autocomplete="off" autocapitalize="off" />
      {hint && <span class="note">{hint}</span>}
    </label>
  );
}

/** The browser's own modal dialog, which traps the focus, closes on Escape and gives the focus back. */
export function Modal(props: {
  label: string;
  class: string;
  close(): void;
  /** A click beside the dialog does not close it. */
  isKept?: boolean;
  children: ComponentChildren;
}) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const element = dialog.current;
    element?.showModal();
    // Scroll back to the top, because the browser scrolls to the first button, which a long plan pushes far down.
    element?.scrollTo(0, 0);
    element?.querySelector('input')?.select();
    return () => element?.close();
  }, []);
  return (
    <dialog
      ref={dialog}
      class={props.class}
      aria-label={props.label}
      onClose={({ currentTarget }) => currentTarget.isConnected && props.close()}
      onPointerDown={({ target }) => target === dialog.current && !props.isKept && props.close()}
    >
      {props.children}
    </dialog>
  );
}

export function Dialogs() {
  const shown = message.value;
  // Close the dialog when the user leaves the screen or logs out.
  useLayoutEffect(() => () => void (question.value = undefined), [pathParts().join('/')]);
  return (
    <>
      {question.value && <QuestionDialog key={question.value.title} asked={question.value} />}
      <div class="toasts" role="status">
        {shown && (
          <p class={shown.isFailure ? 'bad' : 'good'}>
            <Icon name={shown.isFailure ? 'alert' : 'check'} />
            {shown.text}
          </p>
        )}
      </div>
    </>
  );
}

function QuestionDialog({ asked }: { asked: Question }) {
  const { title, text, field, confirm, isAfterChange, isDestructive, run } = asked;
  const [state, setState] = useState<{ isBusy?: true; error?: string }>({});
  const close = (): void => void (question.value = undefined);
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    if (state.isBusy || run === undefined) return;
    setState({ isBusy: true });
    try {
      const form = new FormData(event.target as HTMLFormElement);
      const valueOf = (name: string): string => String(form.get(name) ?? '');
      const outcome = await run(valueOf('value'), valueOf);
      if (typeof outcome === 'string') notify(outcome);
      // Reset the state, because a following question with the same title reuses this component.
      else setState({});
      // The user may have closed this dialog meanwhile.
      if (question.value === asked) question.value = typeof outcome === 'string' ? undefined : outcome;
    } catch (error) {
      setState({ error: (error as Error).message });
    }
  };
  return (
    <Modal label={title} class="question" isKept={isAfterChange} close={close}>
      <form onSubmit={submit}>
        <h2>{title}</h2>
        <p>{text}</p>
        {field}
        {state.error && (
          <p class="form-error" role="alert">
            {sentence(state.error)}
          </p>
        )}
        <div class="actions">
          <button type="button" class="button" onClick={close}>
            {confirm && !isAfterChange && !confirm.startsWith('Cancel') ? 'Cancel' : 'Close'}
          </button>
          {confirm && (
            <button
              type="submit"
              class={`button ${isDestructive ? 'danger' : 'primary'}`}
              aria-disabled={state.isBusy}
            >
              {confirm}
            </button>
          )}
        </div>
      </form>
    </Modal>
  );
}
