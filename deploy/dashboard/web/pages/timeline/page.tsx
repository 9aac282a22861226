// Placeholder.

import type { VNode } from "preact";

export function TimelinePage(): VNode | null {
  return null;
}
