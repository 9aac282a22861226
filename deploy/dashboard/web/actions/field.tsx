// A labeled field of a form.

import type { VNode } from "preact";
import { useId } from "../ui/id.ts";

export interface FieldProps {
  readonly label: string;
  readonly value: string;
  readonly onInput: (value: string) => void;
  readonly hint?: string;
  readonly placeholder?: string;
  readonly isRequired?: boolean;
  /** Makes it a field for an integer. */
  readonly min?: number;
  /** Makes it a text area. */
  readonly rows?: number;
}

export const VERBATIM = { autocomplete: "off", autocapitalize: "off", spellcheck: false } as const;

export function Field({ hint, isRequired = false, label, min, onInput, placeholder, rows, value }: FieldProps): VNode {
  const id = useId();
  const shared = {
    ...VERBATIM,
    id,
    value,
    placeholder,
    required: isRequired,
    "aria-describedby": hint === undefined ? undefined : `${id}-hint`,
    onInput: (event: { readonly currentTarget: { readonly value: string } }) => onInput(event.currentTarget.value),
  };
  const input = min === undefined ? <input {...shared} type="text" /> : <input {...shared} type="number" min={min} />;
  return (
    <div class="action-field">
      <label for={id}>{label}</label>
      {rows === undefined ? input : <textarea {...shared} rows={rows} />}
      {hint !== undefined && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}
