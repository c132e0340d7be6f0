;; Counts how often each word occurs. A word is a run of bytes above the space character.
;;
;;   rumormill ring map examples/jobs/word-count.wat KEY --split words
(module
  (import "env" "emit" (func $emit (param $key i32) (param $length i32) (param $value i64)))
  (memory (export "memory") 1)

  ;; Each instance maps one input, so that can begin at address 0.
  (func (export "alloc") (param $length i32) (result i32)
    (drop (memory.grow (i32.shr_u (local.get $length) (i32.const 16))))
    (i32.const 0))

  (func (export "map") (param $at i32) (param $length i32)
    (local $end i32) (local $word i32)
    (local.set $end (i32.add (local.get $at) (local.get $length)))
    (loop $words
      (local.set $word (local.get $at))
      (block $word_ends
        (loop $bytes
          (br_if $word_ends (i32.eq (local.get $at) (local.get $end)))
          (br_if $word_ends (i32.le_u (i32.load8_u (local.get $at)) (i32.const 32)))
          (local.set $at (i32.add (local.get $at) (i32.const 1)))
          (br $bytes)))
      (if (i32.gt_u (local.get $at) (local.get $word))
        (then (call $emit (local.get $word) (i32.sub (local.get $at) (local.get $word)) (i64.const 1))))
      (local.set $at (i32.add (local.get $at) (i32.const 1)))
      (br_if $words (i32.lt_u (local.get $at) (local.get $end)))))

  (func (export "reduce") (param $one i64) (param $other i64) (result i64)
    (i64.add (local.get $one) (local.get $other))))
