// Placeholder.

import type { VNode } from "preact";

export function OverviewPage(): VNode | null {
  return null;
}
