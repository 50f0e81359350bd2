/** The syntax tree of a template. */
export type Node =
  | { kind: 'text'; text: string }
  | { kind: 'output'; pipeline: Pipeline }
  | { kind: 'if' | 'with'; pipeline: Pipeline; body: Node[]; otherwise: Node[] }
  | { kind: 'range'; pipeline: Pipeline; body: Node[]; otherwise: Node[] }
  | { kind: 'break' | 'continue' }
  | { kind: 'template'; name: string; pipeline: Pipeline | undefined; at: number };

export interface Pipeline {
  /** The variables that `$a := ...` declares or `$a = ...` assigns. A range may have two. */
  variables: string[];
  declares: boolean;
  commands: Command[];
  at: number;
}

/** The first operand may be a function; the others are its arguments. */
export interface Command {
  operands: Operand[];
  at: number;
}

export type Operand = { fields: string[]; at: number } & (
  | { kind: 'dot' }
  | { kind: 'nil' }
  | { kind: 'variable'; name: string }
  | { kind: 'function'; name: string }
  | { kind: 'constant'; value: string | number | bigint | boolean }
  | { kind: 'pipeline'; pipeline: Pipeline }
);

export interface Template {
  text: string;
  body: Node[];
  defined: Map<string, Node[]>;
}
