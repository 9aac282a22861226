// The modal dialog of an action. It is rendered apart from the page, because an action often removes its own button.

import { type VNode, render } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import type { Action } from "../../api/actions.ts";
import { connection } from "../connection/connection.ts";
import { useUrl } from "../router.tsx";
import { useStore } from "../store.ts";
import { ActionForm, type Frame } from "./form.tsx";
import { Review } from "./review.tsx";
import { isSpent, useAction } from "./use-action.ts";

interface FormRequest {
  readonly kind: Action["kind"];
  readonly form: (frame: Frame) => VNode;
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
  // The form keeps its values, which may be secret, only while the user can go back to it.
  const hasForm = "form" in request && !isSpent(control.state);
  const frame: Frame = (fields, action) => (
    <>
      {stage === "editing" && (
        <ActionForm action={action} leave={leave} onSubmit={control.plan}>
          {fields}
        </ActionForm>
      )}
    </>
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
      {hasForm && request.form(frame)}
      {stage !== "editing" && (
        <Review control={shown} confirm={request.confirm} hasForm={hasForm}>
          {leave}
        </Review>
      )}
    </dialog>
  );
}
