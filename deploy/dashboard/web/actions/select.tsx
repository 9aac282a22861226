// A labeled choice of a form.

import type { VNode } from "preact";
import { useId } from "../ui/id.ts";
import type { FieldProps } from "./field.tsx";

export interface SelectProps extends Pick<FieldProps, "label" | "onInput" | "value"> {
  readonly options: readonly (readonly [value: string, text: string])[];
}

export function Select({ label, onInput, options, value }: SelectProps): VNode {
  const id = useId();
  return (
    <div class="action-field">
      <label for={id}>{label}</label>
      <select id={id} value={value} onChange={(event) => onInput(event.currentTarget.value)}>
        {options.map(([each, text]) => (
          <option key={each} value={each}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}
