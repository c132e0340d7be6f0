// The package has no type declarations for its iteration function.
declare module "graphology-layout-forceatlas2/iterate" {
  /** Runs one ForceAtlas2 iteration, updating the matrices in place. */
  export default function iterate(
    settings: Record<string, number | boolean>,
    nodes: Float32Array,
    edges: Float32Array,
  ): void;
}
