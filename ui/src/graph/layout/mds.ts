// Classical multidimensional scaling: places points so that their distances approximate a distance matrix (Torgerson,
// "Multidimensional scaling: I. Theory and method", Psychometrika 17, 1952).

/** Number of power iterations. The two largest eigenvalues of a latency matrix are well separated. */
const ITERATIONS = 200;

/** Maps an `n` by `n` row-major distance matrix to (x, y) pairs within the unit circle. */
export function scale(distances: Float64Array, n: number): Float32Array {
  const out = new Float32Array(2 * n);
  if (n < 2) return out;
  const b = doubleCentre(distances, n);
  for (const axis of [0, 1] as const) {
    const { vector, value } = dominantEigenvector(b, n, axis);
    const length = Math.sqrt(Math.max(0, value));
    for (let i = 0; i < n; i++) {
      out[2 * i + axis] = (vector[i] ?? 0) * length;
      // Deflate the matrix, so that the next pass finds the second eigenvector.
      for (let j = 0; j < n; j++)
        b[i * n + j] = (b[i * n + j] ?? 0) - value * (vector[i] ?? 0) * (vector[j] ?? 0);
    }
  }
  return normalize(out);
}

/** Double-centres the squared distances and multiplies them by -1/2. */
function doubleCentre(distances: Float64Array, n: number): Float64Array {
  const at = (i: number, j: number) =>
    i === j ? 0 : ((distances[i * n + j] ?? 0) + (distances[j * n + i] ?? 0)) / 2;
  const rows = new Float64Array(n);
  let mean = 0;
  for (let i = 0; i < n; i++) {
    for (let j = 0; j < n; j++) rows[i] = (rows[i] ?? 0) + at(i, j) ** 2 / n;
    mean += (rows[i] ?? 0) / n;
  }
  const out = new Float64Array(n * n);
  for (let i = 0; i < n; i++)
    for (let j = 0; j < n; j++)
      out[i * n + j] = -(at(i, j) ** 2 - (rows[i] ?? 0) - (rows[j] ?? 0) + mean) / 2;
  return out;
}

/** Finds the dominant eigenvector by power iteration from a deterministic start. */
function dominantEigenvector(b: Float64Array, n: number, axis: number) {
  let vector: Float64Array = Float64Array.from({ length: n }, (_, i) =>
    Math.sin((i + 1) * (axis + 1.3)),
  );
  let value = 0;
  for (let iteration = 0; iteration < ITERATIONS; iteration++) {
    const next = new Float64Array(n);
    for (let i = 0; i < n; i++)
      for (let j = 0; j < n; j++) next[i] = (next[i] ?? 0) + (b[i * n + j] ?? 0) * (vector[j] ?? 0);
    value = vector.reduce((sum, v, i) => sum + v * (next[i] ?? 0), 0);
    const length = Math.hypot(...next);
    if (length < 1e-15) return { vector, value: 0 };
    vector = next.map((v) => v / length);
  }
  return { vector, value };
}

function normalize(points: Float32Array): Float32Array {
  let reach = 0;
  for (let i = 0; i < points.length; i += 2)
    reach = Math.max(reach, Math.hypot(points[i] ?? 0, points[i + 1] ?? 0));
  return reach > 0 ? points.map((v) => v / reach) : points;
}
