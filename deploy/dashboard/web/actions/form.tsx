// The first step of an action's dialog: its form.

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Action } from "../../api/actions.ts";
import type { Views } from "../../api/calls.ts";
import { useView } from "../connection/calls.ts";
import { Loaded } from "../ui/states.tsx";

/** Wraps a form's fields. `action` is undefined while there is nothing to submit. */
export type Frame = (fields: ComponentChildren, action: Action | undefined) => VNode;

export interface ActionFormProps {
  readonly action: Action | undefined;
  readonly leave: VNode;
  readonly onSubmit: (action: Action) => void;
  readonly children: ComponentChildren;
}

export function ActionForm({ action, children, leave, onSubmit }: ActionFormProps): VNode {
  const form = useRef<HTMLFormElement>(null);
  useLayoutEffect(() => form.current?.querySelector<HTMLElement>("input, select, textarea")?.focus(), []);
  const submit = (event: Event): void => {
    event.preventDefault();
    if (action !== undefined) onSubmit(action);
  };
  return (
    <form ref={form} onSubmit={submit}>
      <div class="action-body rows">{children}</div>
      <footer class="action-footer">
        {leave}
        <button type="submit" class="primary" disabled={action === undefined}>
          Review
        </button>
      </footer>
    </form>
  );
}

export interface InitialProps<K extends keyof Views> {
  readonly view: K;
  readonly params: Views[K]["params"];
  readonly frame: Frame;
  readonly children: (initial: Views[K]["value"]) => VNode;
}

/** Gives a form the first value of a view, so that later changes do not disturb the user's edits. */
export function Initial<K extends keyof Views>({ children, frame, params, view }: InitialProps<K>): VNode {
  const [openedMs] = useState(Date.now);
  const state = useView(view, params, { isLive: true, openedMs });
  const initial = (useRef(state.value).current ??= state.value);
  return initial === undefined ? frame(<Loaded view={state}>{() => null}</Loaded>, undefined) : children(initial);
}
