// Placeholder.

import type { VNode } from "preact";

export function ConnectionBanner(): VNode | null {
  return null;
}
