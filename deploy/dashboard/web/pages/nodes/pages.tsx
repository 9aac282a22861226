// Placeholder.

import type { VNode } from "preact";

export function NodesPage(): VNode | null {
  return null;
}

export function NodePage(_props: { readonly id: string }): VNode | null {
  return null;
}
