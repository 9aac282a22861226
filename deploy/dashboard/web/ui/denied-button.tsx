// A button that the user's role cannot use. It stays focusable, so that keyboards and phones can also show the reason.

import type { ComponentChildren, VNode } from "preact";
import { useId } from "./id.ts";

export interface DeniedButtonProps {
  readonly reason: string;
  readonly class?: string | undefined;
  readonly children: ComponentChildren;
}

export function DeniedButton({ children, class: look, reason }: DeniedButtonProps): VNode {
  const id = useId();
  return (
    <>
      <button type="button" class={look} aria-disabled="true" title={reason} popovertarget={id}>
        {children}
      </button>
      <span id={id} class="denial" popover="auto">
        {reason}
      </span>
    </>
  );
}
