;; Renders the Mandelbrot set into /output/mandelbrot.bmp, 256 by 192 pixels, and prints its progress.
;; mandelbrot.wasm is made of it by `npx --package wabt wat2wasm mandelbrot.wat`.
(module
  (import "wasi_snapshot_preview1" "path_open"
    (func $path_open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $fd_write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "proc_exit" (func $proc_exit (param i32)))

  ;; 0: an iovec (address, length); 8: what a call returned; 16: the file's name; 32: lines of progress; 1024: the file
  (memory (export "memory") 3)
  (data (i32.const 16) "mandelbrot.bmp")
  (data (i32.const 32) "25 %\n50 %\n75 %\n")
  ;; The header of a BMP: 147,510 bytes, pixels from byte 54, 256 by 192, 24 bits each. The rest is zero.
  (data (i32.const 1024) "BM\36\40\02\00\00\00\00\00\36\00\00\00\28\00\00\00\00\01\00\00\c0\00\00\00\01\00\18\00")
  (global $output i32 (i32.const 4))

  (func $require (param $errno i32)
    (if (local.get $errno) (then (call $proc_exit (local.get $errno)))))

  (func $write (param $file i32) (param $at i32) (param $length i32)
    (i32.store (i32.const 0) (local.get $at))
    (i32.store (i32.const 4) (local.get $length))
    (call $require (call $fd_write (local.get $file) (i32.const 0) (i32.const 1) (i32.const 8))))

  ;; How many steps of z = z * z + c lead further than 2 from the origin; 0 if 255 do not.
  (func $steps (param $re f64) (param $im f64) (result i32)
    (local $x f64) (local $y f64) (local $xx f64) (local $yy f64) (local $steps i32)
    (loop $next
      (local.set $y (f64.add (f64.mul (f64.add (local.get $x) (local.get $x)) (local.get $y)) (local.get $im)))
      (local.set $x (f64.add (f64.sub (local.get $xx) (local.get $yy)) (local.get $re)))
      (local.set $xx (f64.mul (local.get $x) (local.get $x)))
      (local.set $yy (f64.mul (local.get $y) (local.get $y)))
      (local.set $steps (i32.add (local.get $steps) (i32.const 1)))
      (if (f64.gt (f64.add (local.get $xx) (local.get $yy)) (f64.const 4)) (then (return (local.get $steps))))
      (br_if $next (i32.lt_u (local.get $steps) (i32.const 255))))
    (i32.const 0))

  ;; 80 pixels are one unit.
  (func $coordinate (param $pixel i32) (param $origin i32) (result f64)
    (f64.div (f64.convert_i32_s (i32.sub (local.get $pixel) (local.get $origin))) (f64.const 80)))

  (func (export "_start")
    (local $pixel i32) (local $at i32) (local $steps i32) (local $line i32)
    (local.set $at (i32.const 1078))
    (local.set $line (i32.const 32))
    (loop $each
      (local.set $steps
        (call $steps
          (call $coordinate (i32.rem_u (local.get $pixel) (i32.const 256)) (i32.const 176))
          (call $coordinate (i32.div_u (local.get $pixel) (i32.const 256)) (i32.const 96))))
      ;; Blue, green, red.
      (i32.store8 offset=0 (local.get $at) (i32.mul (local.get $steps) (i32.const 20)))
      (i32.store8 offset=1 (local.get $at) (i32.mul (local.get $steps) (i32.const 9)))
      (i32.store8 offset=2 (local.get $at) (i32.mul (local.get $steps) (i32.const 4)))
      (local.set $at (i32.add (local.get $at) (i32.const 3)))
      ;; After each quarter.
      (if (i32.and (i32.ne (local.get $pixel) (i32.const 0)) (i32.eqz (i32.rem_u (local.get $pixel) (i32.const 12288))))
        (then
          (call $write (i32.const 1) (local.get $line) (i32.const 5))
          (local.set $line (i32.add (local.get $line) (i32.const 5)))))
      (local.set $pixel (i32.add (local.get $pixel) (i32.const 1)))
      (br_if $each (i32.lt_u (local.get $pixel) (i32.const 49152))))
    ;; Makes the file (9), and may write (64).
    (call $require
      (call $path_open (global.get $output) (i32.const 0) (i32.const 16) (i32.const 14)
        (i32.const 9) (i64.const 64) (i64.const 0) (i32.const 0) (i32.const 8)))
    (call $write (i32.load (i32.const 8)) (i32.const 1024) (i32.const 147510))))
