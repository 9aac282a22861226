// Placeholder.

import type { VNode } from "preact";

export function PastBanner(): VNode | null {
  return null;
}
