// IDs for elements. Preact's own restart in each root, so those of a dialog would collide with the page's.

import { useState } from "preact/hooks";

let count = 0;

export function useId(): string {
  return useState(() => `id-${(count += 1)}`)[0];
}
