// Placeholder.

import type { VNode } from "preact";

export function StacksPage(): VNode | null {
  return null;
}

export function StackPage(_props: { readonly name: string; readonly tab: string }): VNode | null {
  return null;
}
