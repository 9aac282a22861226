// The modal dialog of an action. It is rendered apart from the page, because an action often removes its own button.

import { type VNode, render } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import type { Action, ServiceChange } from "../../api/actions.ts";
import { useView } from "../connection/calls.ts";
import { connection } from "../connection/connection.ts";
import { useUrl } from "../router.tsx";
import { useStore } from "../store.ts";
import { Loaded } from "../ui/states.tsx";
import type { FormProps } from "./forms.tsx";
import { Review } from "./review.tsx";
import { useAction } from "./use-action.ts";

interface FormRequest {
  readonly service: string;
  readonly Form: (props: FormProps) => VNode;
}

export type DialogRequest = { readonly title: string; readonly confirm: string } & (
  | { readonly action: Action }
  | FormRequest
);

export function openDialog(request: DialogRequest): void {
  const root = document.body.appendChild(document.createElement("div"));
  const remove = (): void => {
    render(null, root);
    root.remove();
  };
  render(<Dialog request={request} onClosed={remove} />, root);
}

function Dialog({ onClosed, request }: { readonly request: DialogRequest; readonly onClosed: () => void }): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  const control = useAction();
  const { result, stage } = control.state;
  const close = (): void => dialog.current?.close();
  useLayoutEffect(() => {
    dialog.current?.showModal();
    if ("action" in request) control.plan(request.action);
  }, []);
  const { pathname } = useUrl();
  const hasLeft = useRef(pathname).current !== pathname;
  const isSignedOut = useStore(connection.state).kind === "signed-out";
  // A user who is signed out during a run must still learn that its outcome is unknown, but sees no more of its data.
  const isUnresolved = stage === "sending" || stage === "accepted" || result?.kind === "unknown";
  useEffect(() => {
    if (hasLeft || (isSignedOut && !isUnresolved)) close();
  }, [hasLeft, isSignedOut, isUnresolved]);
  const shown = isSignedOut ? { ...control, state: { stage, ...(result && { result }) } } : control;
  const leave = (
    <button type="button" disabled={stage === "sending"} onClick={close}>
      {stage === "accepted" || stage === "ended" ? "Close" : "Cancel"}
    </button>
  );
  return (
    <dialog
      class="action-dialog"
      ref={dialog}
      aria-label={request.title}
      onClose={onClosed}
      onCancel={(event) => stage === "sending" && event.preventDefault()}
    >
      <h2>{request.title}</h2>
      {"Form" in request && <Editor {...request} isShown={stage === "editing"} leave={leave} onSubmit={control.plan} />}
      {stage !== "editing" && (
        <Review control={shown} confirm={request.confirm} hasForm={"Form" in request}>
          {leave}
        </Review>
      )}
    </dialog>
  );
}

interface EditorProps extends FormRequest {
  /** The form stays mounted during the review, so that going back finds it as it was. */
  readonly isShown: boolean;
  readonly leave: VNode;
  readonly onSubmit: (action: Action) => void;
}

function Editor({ Form, isShown, leave, onSubmit, service }: EditorProps): VNode | null {
  const view = useView("serviceForm", { service }, { isLive: true });
  const first = useRef(view.value);
  const initial = (first.current ??= view.value);
  const form = useRef<HTMLFormElement>(null);
  useLayoutEffect(() => form.current?.querySelector("input")?.focus(), [isShown, initial]);
  const frame = (fields: Parameters<FormProps["frame"]>[0], change: ServiceChange | undefined): VNode => {
    const submit = (event: Event): void => {
      event.preventDefault();
      if (change !== undefined) onSubmit({ ...change, service });
    };
    return (
      <>
        {isShown && (
          <form ref={form} onSubmit={submit}>
            <div class="action-body rows">{fields}</div>
            <footer class="action-footer">
              {leave}
              <button type="submit" class="primary" disabled={change === undefined}>
                Review
              </button>
            </footer>
          </form>
        )}
      </>
    );
  };
  if (initial !== undefined) return <Form initial={initial} frame={frame} />;
  return frame(<Loaded view={view}>{() => null}</Loaded>, undefined);
}
