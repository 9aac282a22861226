// Placeholder.

import type { VNode } from "preact";

export function TaskPage(_props: { readonly id: string; readonly tab: string }): VNode | null {
  return null;
}
