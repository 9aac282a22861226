// Placeholder.

import type { VNode } from "preact";

export function NetworksPage(): VNode | null {
  return null;
}

export function NetworkPage(_props: { readonly name: string }): VNode | null {
  return null;
}

export function VolumesPage(): VNode | null {
  return null;
}

export function SecretsPage(): VNode | null {
  return null;
}
