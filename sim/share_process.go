package sim

// ShareProcess lets the world run beside other goroutines and other worlds: it sets Config.KeepCryptoRand and clears
// Config.ForbidGoroutines. Call it before the world runs. Raft draws election timeouts from crypto/rand, so a run
// stays reproducible only with a single controller, which holds no elections.
func (w *World) ShareProcess() { w.cfg.KeepCryptoRand, w.cfg.ForbidGoroutines = true, false }
