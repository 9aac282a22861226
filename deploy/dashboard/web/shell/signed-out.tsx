// Placeholder.

import type { VNode } from "preact";

export function SignedOut(_props: { readonly reason: string }): VNode | null {
  return null;
}
