// The vDSO of traced programs: a shared object of one page, which follows their clock page. See vdso(7) and elf(5).
// Each function makes its system call if no reading is left, or if the page lacks that clock.

.pushsection .rodata.rumormill_vdso, "a"
.balign 16
.globl rumormill_vdso
.hidden rumormill_vdso
rumormill_vdso:
.Lvdso:
    .ascii "\177ELF"
    .byte 2, 1, 1                           // 64 bits, little-endian, version 1
    .zero 9
    .short 3, 62                            // ET_DYN, EM_X86_64
    .long 1                                 // e_version
    .quad 0, .Lvdso_segments - .Lvdso, 0    // e_entry, e_phoff, e_shoff
    .long 0                                 // e_flags
    .short 64, 56, 2                        // e_ehsize, e_phentsize, e_phnum
    .short 64, 0, 0                         // no sections

// Each has a type, flags, an offset, two addresses, two sizes and an alignment.
.Lvdso_segments:
    .long 1, 5                              // PT_LOAD, readable and executable
    .quad 0, 0, 0, {page_bytes}, {page_bytes}, {page_bytes}
    .long 2, 4                              // PT_DYNAMIC, readable
    .quad .Lvdso_dynamic - .Lvdso, .Lvdso_dynamic - .Lvdso, .Lvdso_dynamic - .Lvdso
    .quad .Lvdso_symbols - .Lvdso_dynamic, .Lvdso_symbols - .Lvdso_dynamic, 8

.Lvdso_dynamic:
    .quad 4, .Lvdso_hash - .Lvdso                   // DT_HASH
    .quad 5, .Lvdso_names - .Lvdso                  // DT_STRTAB
    .quad 6, .Lvdso_symbols - .Lvdso                // DT_SYMTAB
    .quad 10, .Lvdso_code - .Lvdso_names            // DT_STRSZ
    .quad 11, 24                                    // DT_SYMENT
    .quad 14, .Lvdso_name_self - .Lvdso_names       // DT_SONAME
    .quad 0x6ffffff0, .Lvdso_versions - .Lvdso      // DT_VERSYM
    .quad 0x6ffffffc, .Lvdso_definitions - .Lvdso   // DT_VERDEF
    .quad 0x6ffffffd, 2                             // DT_VERDEFNUM
    .quad 0, 0

.Lvdso_symbols:
    .zero 24
.irp function, clock_gettime, gettimeofday, time
    .long .Lvdso_name_\function - .Lvdso_names
    .byte 0x12, 0                           // a global function
    .short 1                                // in some section, and so defined
    .quad .Lvdso_\function - .Lvdso, 0
.endr

.Lvdso_hash:
    .long 1, 4                              // one bucket, four symbols
    .long 1                                 // the bucket's first symbol
    .long 0, 2, 3, 0                        // each symbol's successor

.Lvdso_versions:
    .short 0, 2, 2, 2

// An Elf64_Verdef with its Elf64_Verdaux for the object, and one for the symbols. The long numbers are their names' hashes.
.Lvdso_definitions:
    .short 1, 1, 1, 1
    .long 0x0deebfa1, 20, 28, .Lvdso_name_self - .Lvdso_names, 0
    .short 1, 0, 2, 1
    .long 0x03ae75f6, 20, 0, .Lvdso_name_version - .Lvdso_names, 0

.Lvdso_names: .byte 0
.Lvdso_name_self: .asciz "linux-vdso.so.1"
.Lvdso_name_version: .asciz "LINUX_2.6"
.Lvdso_name_clock_gettime: .asciz "__vdso_clock_gettime"
.Lvdso_name_gettimeofday: .asciz "__vdso_gettimeofday"
.Lvdso_name_time: .asciz "__vdso_time"

// Takes a reading, or else makes the call in eax. Leaves the page's address in r8, and the real time in rax.
.macro vdso_read
    lea r8, [rip + .Lvdso - {page_bytes}]
    cmp qword ptr [r8 + {readings_left}], 0
    je .Lvdso_call
    dec qword ptr [r8 + {readings_left}]
    movabs rax, 6364136223846793005         // the multiplier of Knuth's MMIX generator
    imul rax, [r8 + {noise}]
    inc rax
    mov [r8 + {noise}], rax
    mov ecx, {read_max}
    mul rcx
    inc rdx                                 // from 1 to read_max
    add [r8 + {monotonic}], rdx
    add [r8 + {realtime}], rdx
    mov rax, [r8 + {realtime}]
.endm

// Divides rax, and leaves the remainder in rdx.
.macro vdso_divide divisor
    mov ecx, \divisor
    xor edx, edx
    div rcx
.endm

// Sets the carry flag if the clock in edi is in a set.
.macro vdso_is_among clocks
    mov ecx, \clocks
    bt ecx, edi
.endm

.Lvdso_code:
.Lvdso_call:
    syscall
    ret

.Lvdso_clock_gettime:
    mov eax, {sys_clock_gettime}
    cmp edi, 7                              // CLOCK_BOOTTIME
    ja .Lvdso_call
    vdso_is_among 0b1100                    // the CPU clocks
    jc .Lvdso_call
    vdso_read
    vdso_is_among 0b100001                  // CLOCK_REALTIME and CLOCK_REALTIME_COARSE
    cmovnc rax, [r8 + {monotonic}]
    vdso_is_among 0b1100000                 // the coarse clocks
    jnc .Lvdso_timespec
    vdso_divide {jiffy}
    mul rcx
.Lvdso_timespec:
    vdso_divide 1000000000
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
    ret

.Lvdso_gettimeofday:
    mov eax, {sys_gettimeofday}
    test rdi, rdi
    jz .Lvdso_call
    test rsi, rsi                           // a time zone
    jnz .Lvdso_call
    vdso_read
    vdso_divide 1000
    vdso_divide 1000000
    mov [rdi], rax
    mov [rdi + 8], rdx
    xor eax, eax
    ret

.Lvdso_time:
    mov eax, {sys_time}
    vdso_read
    vdso_divide 1000000000
    test rdi, rdi
    jz .Lvdso_return
    mov [rdi], rax
.Lvdso_return:
    ret

.org .Lvdso + {page_bytes}
.popsection
