// Search boxes and selects whose values are parameters of the URL.

import type { VNode } from "preact";
import { useQuery } from "../router.tsx";
import { Icon } from "./icon.tsx";

export { matches } from "../../api/search.ts";

export function Search({ label, name = "q" }: { readonly label: string; readonly name?: string }): VNode {
  const [value, set] = useQuery(name);
  return (
    <label class="search">
      <Icon name="search" />
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        value={value}
        onInput={(event) => set(event.currentTarget.value)}
      />
    </label>
  );
}

export interface FilterProps {
  readonly name: string;
  readonly label: string;
  /** Pairs of value and text. The empty value is the default. */
  readonly options: readonly (readonly [string, string])[];
}

export function Filter({ label, name, options }: FilterProps): VNode {
  const [value, set] = useQuery(name);
  const all = options.some(([each]) => each === value) ? options : [...options, [value, value] as const];
  return (
    <select aria-label={label} value={value} onChange={(event) => set(event.currentTarget.value)}>
      {all.map(([each, text]) => (
        <option key={each} value={each}>
          {text}
        </option>
      ))}
    </select>
  );
}
