// The button that starts an action. A past time has none.

import "./actions.css";
import type { VNode } from "preact";
import { useDenial } from "../permissions.ts";
import { usePastTime } from "../router.tsx";
import { DeniedButton } from "../ui/denied-button.tsx";
import { type DialogRequest, openDialog } from "./dialog.tsx";

export type ActionButtonProps = DialogRequest & {
  /** The object's stack, or empty if it has none. Without it, only the role counts. */
  readonly stack?: string | undefined;
  readonly label?: string;
  readonly class?: string;
};

export function ActionButton(props: ActionButtonProps): VNode | null {
  const { class: look, confirm, label = confirm, stack } = props;
  const denial = useDenial("action" in props ? props.action.kind : props.kind, stack);
  if (usePastTime() !== undefined) return null;
  return denial === undefined ? (
    <button type="button" class={look} aria-haspopup="dialog" onClick={() => openDialog(props)}>
      {label}
    </button>
  ) : (
    <DeniedButton class={look} reason={denial}>
      {label}
    </DeniedButton>
  );
}
