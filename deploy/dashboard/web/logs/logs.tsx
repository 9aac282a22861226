// Placeholder.

import type { VNode } from "preact";

export function Logs(_props: { readonly services?: readonly string[]; readonly task?: string }): VNode | null {
  return null;
}
